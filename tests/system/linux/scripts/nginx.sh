#!/bin/bash
# nginx serves a file from two workers, reloads and quits.
set -eu
cd "$(mktemp -d)"
chmod 755 .
mkdir -p /var/lib/nginx
seq 100000 > numbers
cat > nginx.conf <<END
daemon off; worker_processes 2; pid $PWD/pid; error_log stderr; user nobody nogroup;
events {}
http { access_log off; sendfile on; server { listen 8080; root $PWD; } }
END
get() {
    exec 3<> /dev/tcp/127.0.0.1/8080
    printf 'GET /numbers HTTP/1.0\r\n\r\n' >&3
    [ "$(sed '1,/^\r$/d' <&3 | sha256sum)" = "$(sha256sum < numbers)" ]
}
/usr/sbin/nginx -e stderr -c "$PWD/nginx.conf" &
until [ -s pid ]; do kill -0 $!; sleep 0.2; done
for _ in 1 2 3; do get; done
kill -HUP $!
get
kill -QUIT $!
wait $!
echo 'all done'
