# The parts of elfutils that unwind x86-64 stacks and name their frames, with zlib's inflate for compressed sections and
# libiberty's C++ demangler. Run by tools/build/third_party.sh.
third=build/third_party
folders=(lib libelf libdw libdwfl libdwelf libebl libasm backends)
cp -r "${folders[@]/#/$third/elfutils/src/}" "$third/elfutils/src/version.h" .
cp "$third"/zlib/src/*.[ch] "$third"/libiberty/src/libiberty/cp-demangle.[ch] .
quiet=(-Os -Wno-everything -Werror=implicit-function-declaration)

{
    printf '#define HAVE_%s 1\n' {ERR,STDATOMIC}_H DECL_{MEMPCPY,MEMRCHR,RAWMEMCHR,REALLOCARRAY}
    # Pointers to other architectures, and to hooks that unwinding does not use, become null.
    sed -n '/x86_64/d; s/^Ebl \*\(.*_init\) (.*/#pragma weak \1/p' libebl/eblopenbackend.c
    printf '#pragma weak %s\n' x32_core_note x86_64_{core_note,return_value_location,{register,auxv}_info,disasm,set_initial_registers_tid}
    echo '#include <eu-config.h>'
} >config.h
echo '#define dgettext(domain, text) (text)' >libintl.h
# A file that a process has mapped is never compressed as a whole.
printf '%s\n' '#include <config.h>' '#include "libdwflP.h"' \
    'Dwfl_Error __libdw_gunzip(int, off_t, void *, size_t, void **, size_t *) { return DWFL_E_BADELF; }' >libdwfl/gzip.c

sources=()
for name in lib/{error,eu-search,next_prime} backends/x86_64_{cfi,init,symbol,unwind} \
    libebl/ebl{abicfi,{open,close}backend,debugscnp,dwarftoregno,elfclass,elfmachine,initreg,normalizepc,relocsimpletype,resolvesym,unwind} \
    libelf/elf{32,64}_{get{c,p,s}hdr,offscn,xlateto{f,m}} \
    libelf/elf_{begin,cntl,compress{,_gnu},end,error,kind,memory,{ndx,next}scn,raw{data,file},readall,strptr,version} \
    libelf/elf_get{data{,_rawchunk},ident,phdrnum,scn,shdr{num,strndx}} \
    libelf/gelf_{fsize,get{{c,e,p,s}hdr,class,dyn,note,rel{,a},symshndx},offscn,update_{rel{,a},shdr},xlate{,tof,tom}} \
    libdw/{cfi,cie,fde,frame-cache,libdw_{alloc,find_split_unit,findcu,form}} \
    libdw/dwarf_{{abbrev,sig8}_hash,attr{,_integrate},begin{,_elf},cfi_{addrframe,end},child,cu_dwp_section_info,diecu,end,error} \
    libdw/dwarf_{form{addr,block,ref{,_die},string,udata},frame_{cfa,register},has{attr,children,pc},{high,low}pc,line{no,src}} \
    libdw/dwarf_{get{_units,abbrev,alt,cfi{,_elf},location,src{_die,lines}},next{_cfi,cu},offdie,ranges,setalt,tag} \
    libdwelf/dwelf_{dwarf_gnu_debugaltlink,elf_gnu_{build_id,debuglink}} \
    libdwfl/{derelocate,frame_unwind,gzip,image-header,open,relocate,segment} \
    libdwfl/dwfl_{addrmodule,begin,error,frame{,_pc,_regs},module{,_addrsym,_build_id,_{dwarf,eh}_cfi,_get{dwarf,elf,sym}}}; do
    sources+=("$name.c")
done
tools/build/compile_many.py $CC "${quiet[@]}" -DHAVE_CONFIG_H -D_GNU_SOURCE -I. "${folders[@]/#/-I}" -- "${sources[@]}"

others=({adler32,inffast,inflate,inftrees,zutil,cp-demangle}.c)
tools/build/compile_many.py $CC "${quiet[@]}" -DNO_GZIP -DHAVE_{ALLOCA,LIMITS,STDLIB,STRING}_H -I"$third/libiberty/src/include" \
    -- "${others[@]}"

llvm-objcopy --redefine-syms <(printf '%s abort\n' deflate{,Init_,End}) libelf/elf_compress.o # nothing is written
llvm-ar qcs "$OUT/libdw.a" "${sources[@]/%.c/.o}" "${others[@]/%.c/.o}"

mkdir "$OUT"/{elfutils,libiberty}
cp libelf/{elf,gelf,libelf}.h "$OUT"
cp libdw/libdw.h libdwfl/libdwfl.h "$OUT/elfutils"
cp "$third"/libiberty/src/include/{ansidecl,demangle,libiberty}.h "$OUT/libiberty"
