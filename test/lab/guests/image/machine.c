/* What the guest needs of a PC: the console, the clock, the firmware's tables, and the power button. */
#include "guest.h"

void print(const char *line) {
    while (*line)
        outb(0x3f8, *line++);
    outb(0x3f8, '\n');
}

static u32 cmos(u8 index) {
    outb(0x70, index);
    u8 bcd = inb(0x71);
    return bcd / 16 * 10 + bcd % 16;
}

/* The CMOS clock follows the host's. Timer ticks get lost on a busy machine. */
u32 now(void) {
    for (;;) {
        u32 second = cmos(0), minute = cmos(2), hour = cmos(4);
        u32 day = cmos(7), month = cmos(8), year = 2000 + cmos(9);
        if (second != cmos(0))
            continue;
        if (month < 3)      /* in a year that begins in March, the leap day comes last */
            month += 12, year--;
        u32 days = 365 * year + year / 4 - year / 100 + year / 400 + (153 * month - 457) / 5 + day - 719469;
        return ((days * 24 + hour) * 60 + minute) * 60 + second;
    }
}

/* With sysinfo_serial = os, the system's serial number in SMBIOS is the machine-id of the host,
 * and host-init has that end in the host's number. */
u32 host_number(void) {
    enum { ANCHOR = 0x5f4d535f /* _SM_ */, SYSTEM = 1, END = 127 };
    const u32 *entry = (const u32 *)0xf0000;
    while (*entry != ANCHOR)
        if ((entry += 4) == (const u32 *)0x100000)
            return 0;
    for (const u8 *table = (const u8 *)entry[6]; table[0] != END;) {
        const u8 *text = table + table[1];
        for (int n = 1; text[0] || text[1]; text++)
            if (!text[0])
                n++;
            else if (table[0] == SYSTEM && n == table[7] && !text[1])
                return text[0] - '0';
        table = text + 2;
    }
    return 0;
}

/* ACPI's fixed registers. In QEMU's machine "pc", function 3 of slot 1 has their port. */
enum { EVENT_STATUS = 0, EVENT_ENABLE = 2, CONTROL = 4 };
enum { POWER_BUTTON = 1 << 8, POWER_OFF = 1 << 13 };
static u16 acpi_port(void) { return pci_read(1, 3 << 8 | 0x40) & 0xffc0; }

void enable_power_button(void) { outw(acpi_port() + EVENT_ENABLE, POWER_BUTTON); }

void obey_power_button(void) {
    if (!(inw(acpi_port() + EVENT_STATUS) & POWER_BUTTON))
        return;
    print("powering off");
    outw(acpi_port() + CONTROL, POWER_OFF);
    for (;;)
        asm volatile("hlt");
}
