/* The guest's boot sector. It loads the program that follows it on the disk, and calls main in
 * protected mode, without paging: an address is then what a device needs for DMA. */
        .section .boot, "ax"
        .code16
        .globl boot
boot:   cli
        xor %ax, %ax
        mov %ax, %ds
        mov %ax, %ss
        mov $0x7c00, %sp
        mov $packet, %si        /* the BIOS has left the number of the disk in %dl */
        mov $0x42, %ah
        int $0x13
        jc boot
        cli
        lgdt gdt_pointer
        mov %cr0, %eax
        or $1, %eax
        mov %eax, %cr0
        ljmp $8, $protected

        .code32
protected:
        mov $16, %ax
        mov %ax, %ds
        mov %ax, %es
        mov %ax, %ss
        mov $0x7c00, %esp
        cld
        xor %eax, %eax
        mov $bss_start, %edi
        mov $bss_size, %ecx
        rep stosb
        lidt idt_pointer
        mov $0xfe, %al          /* Only the timer interrupts, 18 times a second: it ends each hlt. */
        out %al, $0x21
        sti
        call main

timer:  push %eax
        mov $0x20, %al          /* end of interrupt */
        out %al, $0x20
        pop %eax
        iret

        .balign 8
packet: .word 16, program_sectors, 0x7e00, 0
        .quad 1
gdt:    .quad 0, 0x00cf9a000000ffff, 0x00cf92000000ffff
idt:    .fill 8, 8, 0           /* The BIOS has given the timer vector 8. */
        .word timer, 8, 0x8e00, 0
gdt_pointer:
        .word 3 * 8 - 1
        .long gdt
idt_pointer:
        .word 9 * 8 - 1
        .long idt

        .org 510
        .word 0xaa55
