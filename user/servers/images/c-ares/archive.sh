# The part of c-ares that sends a query, without threads. Run by tools/build/third_party.sh, for Shoal and for the host tests.
cp -r build/third_party/c-ares/src/{include,src/lib} .

{
    printf '#define HAVE_%s 1\n' {ARPA_INET,ERRNO,FCNTL,LIMITS,NETDB,NETINET_IN,NETINET_TCP,STDINT,STDLIB,STRING,STRINGS,TIME,UNISTD}_H \
        SYS_{SOCKET,TIME,TYPES,UIO}_H STRUCT_{ADDRINFO,IN6_ADDR,SOCKADDR_IN6,TIMEVAL} {AF,PF}_INET6 \
        ARC4RANDOM_BUF CLOCK_GETTIME_MONOTONIC FCNTL_O_NONBLOCK GETENV GETTIMEOFDAY MSG_NOSIGNAL RECVFROM SENDTO WRITEV STR{,N}CASECMP
    printf '#define %s\n' {RECV,RECVFROM,SEND}_TYPE_{'ARG1 int','ARG2 void *','ARG3 size_t','ARG4 int','RETV ssize_t'}
} >lib/ares_config.h
options="-w -ffunction-sections -fdata-sections -DHAVE_CONFIG_H -DCARES_BUILDING_LIBRARY -Iinclude -Ilib -Ilib/include"

tools/build/compile_many.py $CC $options -- lib/{dsa,str}/*.c lib/inet_*.c lib/record/ares_dns_{mapping,multistring,name,parse,record}.c \
    lib/ares_{close_sockets,conn,destroy,free_string,hosts_file,library_init,metrics,options,qcache,send}.c \
    lib/ares_{set_socket_functions,socket,timeout,update_servers}.c lib/event/ares_event_{configchg,thread}.c lib/util/*.c

compile_redirected() {
    $CC $options "${@:2}" -c "$1.c" -o "$1.o"
    tools/build/check_redirects.sh "$1.o" "${@:2}"
}
compile_redirected lib/ares_init -Dares_init_by_sysconfig=dns_skip_system_files
compile_redirected lib/ares_process -Dares_dns_parse=dns_parse_and_keep -Dares_cookie_{apply=dns_add_no_cookie,validate=dns_accept_cookie}
compile_redirected lib/record/ares_dns_write -Dares_dns_name_write=dns_write_any_name

llvm-ar qcs "$OUT/libcares.a" lib/*.o lib/*/*.o
