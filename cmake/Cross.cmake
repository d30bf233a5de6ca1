# A toolchain file for Debian's cross compilers. FAIRLEAD_CPU is aarch64 or x86_64, and CMAKE_SYSROOT is a directory with the
# unpacked library packages of that architecture. tools/dev/cross.sh sets up both.
list(APPEND CMAKE_TRY_COMPILE_PLATFORM_VARIABLES FAIRLEAD_CPU)
set(CMAKE_SYSTEM_NAME Linux)
set(CMAKE_SYSTEM_PROCESSOR ${FAIRLEAD_CPU})
set(triplet ${FAIRLEAD_CPU}-linux-gnu)
set(CMAKE_C_COMPILER ${triplet}-gcc)
set(CMAKE_CXX_COMPILER ${triplet}-g++)
# Tests that start another program read FAIRLEAD_EMULATOR.
set(CMAKE_CROSSCOMPILING_EMULATOR env "FAIRLEAD_EMULATOR=qemu-${FAIRLEAD_CPU} -L ${CMAKE_SYSROOT}" qemu-${FAIRLEAD_CPU} -L ${CMAKE_SYSROOT})
# The compiler's own copy of glibc gets no security updates.
set(CMAKE_EXE_LINKER_FLAGS_INIT -B${CMAKE_SYSROOT}/usr/lib/${triplet})

set(CMAKE_FIND_ROOT_PATH_MODE_PROGRAM NEVER)
set(CMAKE_FIND_ROOT_PATH_MODE_LIBRARY ONLY)
set(CMAKE_FIND_ROOT_PATH_MODE_INCLUDE ONLY)
set(CMAKE_FIND_ROOT_PATH_MODE_PACKAGE ONLY)
set(ENV{PKG_CONFIG_SYSROOT_DIR} ${CMAKE_SYSROOT})
set(ENV{PKG_CONFIG_LIBDIR} ${CMAKE_SYSROOT}/usr/lib/${triplet}/pkgconfig:${CMAKE_SYSROOT}/usr/share/pkgconfig)
