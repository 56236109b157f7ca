/* The guest as it lies at the start of its disk, and in memory where the BIOS puts a boot sector. */
OUTPUT_FORMAT(binary)
SECTIONS {
    . = 0x7c00;
    .program : { *(.boot) *(.text*) *(.rodata*) *(.data*) . = ALIGN(512); }
    program_sectors = SIZEOF(.program) / 512 - 1;
    .bss : { bss_start = .; *(.bss*) }
    bss_size = SIZEOF(.bss);
    /DISCARD/ : { *(*) }
}
