#!/bin/sh -e
# build.sh FILE: write the guest's disk image, which is raw and has one megabyte.
cd "$(dirname "$0")"
gcc -m32 -march=i686 -Os -Wall -Wextra -Wno-main --param=min-pagesize=0 -ffreestanding -fno-pic -fno-stack-protector \
    -fcf-protection=none -nostdlib -static -Wl,-T,guest.ld,--build-id=none,-z,noexecstack -o "$1" boot.S ./*.c
truncate -s 1M "$1"
