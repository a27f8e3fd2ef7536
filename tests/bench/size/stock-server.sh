#!/bin/sh
# Counts the requests to one of Debian's servers, in a guest. Usage: stock-server.sh redis|http|etcd
count() {
    size-request count /bin/ld-linux-x86-64.so.2 --library-path /bin "$@"
}

cd /tmp || exit
case $1 in
redis)
    count /bin/redis-server --port 5001 --protected-mode no --save "" --loglevel warning
    ;;
http)
    echo 0123456789abcdef0123456789abcdef >page
    echo "daemon off; master_process off; pid /tmp/pid; events {}
        http { access_log off; server { listen 5001; root /tmp; }
            client_body_temp_path /tmp; proxy_temp_path /tmp; fastcgi_temp_path /tmp; uwsgi_temp_path /tmp; scgi_temp_path /tmp; }" >nginx.conf
    count /bin/nginx -e stderr -c /tmp/nginx.conf
    ;;
etcd)
    count /bin/etcd --data-dir /tmp/etcd --listen-client-urls http://0.0.0.0:5001 --advertise-client-urls http://10.0.0.2:5001 \
        --listen-peer-urls http://127.0.0.1:2380 --initial-advertise-peer-urls http://127.0.0.1:2380 \
        --initial-cluster default=http://127.0.0.1:2380
    ;;
esac
