# libssh 0.12 or 0.11, on OpenSSL. Run by tools/build/third_party.sh.
cp -r build/third_party/libssh/src/src ssh

options="-w -fno-vectorize -fno-slp-vectorize -D_GNU_SOURCE -idirafter ssh"
# libssh names these calls, but OpenSSL is built without DES and without the deprecated interfaces.
options+=" -DEVP_des_ede3_cbc()=NULL -DEVP_CIPHER_CTX_init=EVP_CIPHER_CTX_reset"

sources=(ssh/{agent,auth,base64,bignum,bind,bind_config,buffer,callbacks,client,config,config_parser,connect,connector}.c
    ssh/{crypto_common,curve25519,dh,dh_crypto,ecdh,ecdh_crypto,error,getrandom_crypto,gzip,init,kdf,kex,knownhosts}.c
    ssh/{libcrypto,log,match,md_crypto,options,packet,packet_cb,packet_crypt,pki,pki_container_openssh,pki_crypto}.c
    ssh/{pki_ed25519_common,poll,server,session,sftp,socket,string,threads,threads/libcrypto,threads/noop}.c
    ssh/{token,wrapper,external/bcrypt_pbkdf,external/blowfish}.c)
if [ -e ssh/mlkem.c ]; then # 0.12
    sources+=(ssh/{curve25519_crypto,hybrid_mlkem,mlkem,mlkem_crypto,pki_context,sntrup761}.c)
    # Every node keeps the image in memory, so only the arithmetic is optimised for speed.
    $CC -O2 -w -D_GNU_SOURCE -c ssh/external/sntrup761.c -o sntrup761_arithmetic.o
fi
tools/build/compile_many.py $CC -Os $options -- "${sources[@]}"

# libssh expects POSIX's strerror_r. newlib's GNU variant fills the buffer too, and libssh uses only the buffer.
$CC -Os $options -Wno-int-conversion -c ssh/misc.c
# Here the limit only makes a request for a long read end the session. Our server shortens such a read, as OpenSSH's does.
$CC -Os $options -DMAX_PACKET_LEN=UINT64_MAX -c ssh/sftpserver.c
redirect=-Dssh_message_handle_channel_request=on_channel_request
$CC -Os $options $redirect -c ssh/channels.c
tools/build/check_redirects.sh channels.o $redirect
redirect=-Dssh_channel_write=on_sftp_reply
$CC -Os $options $redirect -c ssh/sftp_common.c
tools/build/check_redirects.sh sftp_common.o $redirect
redirect=-Dssh_pki_signature_verify=on_login_signature
$CC -Os $options $redirect -c ssh/messages.c
tools/build/check_redirects.sh messages.o $redirect

llvm-ar qcs "$OUT/libraries.a" ./*.o {ssh,ssh/*}/*.o
