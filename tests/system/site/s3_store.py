"""As much of S3 as `rclone copy` uses for small files, because Debian has no small S3 server. It checks no signature."""
import contextlib
import hashlib
import http.server
import threading
import urllib.parse
from xml.sax.saxutils import escape


def etag(body):
    return f'"{hashlib.md5(body).hexdigest()}"'


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def answer(self, status, body=b"", headers=()):
        self.send_response(status)
        for name, value in {"Content-Length": len(body), "Last-Modified": self.date_time_string(), **dict(headers)}.items():
            self.send_header(name, value)
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)

    def do_PUT(self):
        path, body = urllib.parse.urlsplit(self.path).path, self.rfile.read(int(self.headers["Content-Length"] or 0))
        if "/" in path.strip("/"):
            metadata = {name: value for name, value in self.headers.items() if name.lower().startswith("x-amz-meta-")}
            self.server.objects[path] = body, metadata | {"ETag": etag(body)}
        self.answer(200, headers={"ETag": etag(body)})

    def do_GET(self):
        url = urllib.parse.urlsplit(self.path)
        if url.path in self.server.objects:
            self.answer(200, *self.server.objects[url.path])
        elif "/" in url.path.strip("/"):
            self.answer(404)
        else:
            bucket, prefix = url.path.rstrip("/") + "/", urllib.parse.parse_qs(url.query).get("prefix", [""])[0]
            rows = [f"<Contents><Key>{escape(path.removeprefix(bucket))}</Key><Size>{len(body)}</Size><ETag>{etag(body)}</ETag>"
                    "<LastModified>2020-01-01T00:00:00Z</LastModified></Contents>"
                    for path, (body, _) in self.server.objects.items() if path.startswith(bucket + prefix)]
            self.answer(200, f"<ListBucketResult><IsTruncated>false</IsTruncated>{''.join(rows)}</ListBucketResult>".encode())

    do_HEAD = do_GET


@contextlib.contextmanager
def running():
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        server.objects = {}
        threading.Thread(target=server.serve_forever).start()
        try:
            yield server
        finally:
            server.shutdown()
