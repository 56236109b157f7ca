/* Each boot of the guest takes the first free sector of a journal on its disk, and rewrites that
 * sector once a second. py/disks.py reads the journal from outside. */
#include "guest.h"

enum { JOURNAL = 128, BOOTS = 128, MAGIC = 0x746f6f62 /* boot */ };
enum { READ, WRITE };

static struct queue disk;
static struct {
    u32 magic, host;
    u32 first, last;    /* when the first write had ended, and when the latest one began */
    u32 errors;
    u8 rest[492];
} entry;

/* While a test has written "busy" to the address SWITCH, the guest changes each page of 16 MiB
 * whenever it wakes up. */
static void dirty_memory(void) {
    enum { SWITCH = 0x200000, BUSY = 0x79737562, FIRST = 0x400000, END = 0x1400000, PAGE = 4096 };
    u32 word = *(volatile u32 *)SWITCH;
    if (word == 0)
        return;
    /* Toggling CR0.WP empties the TLB. An emulating QEMU may not track writes through old entries.
     * A guest that was calmed during its migration would then arrive with stale virtio rings. */
    asm volatile("mov %%cr0, %%eax; xor $0x10000, %%eax; mov %%eax, %%cr0" : : : "eax", "cc", "memory");
    if (word != BUSY)
        return;
    for (u32 address = FIRST; address < END; address += PAGE)
        ++*(volatile u32 *)address;
}

static void idle(void) {
    asm volatile("hlt");
    dirty_memory();
    net_answer();       /* also while a write waits for a lock, as an operating system would */
}

static void await_next_second(void) {
    for (u32 second = now(); now() == second;)
        idle();
}

static int transfer(u32 direction, u32 boot) {
    struct { u32 direction, reserved; u64 sector; } request = {direction, 0, JOURNAL + boot};
    u8 status = 0xff;
    struct buffer parts[] = {{&request, sizeof request, 0}, {&entry, sizeof entry, direction == READ}, {&status, 1, 1}};
    virtio_submit(&disk, parts, 3);
    while (!virtio_done(&disk))
        idle();
    return status == 0;
}

/* free_sector leaves the entry empty. */
static u32 free_sector(void) {
    for (u32 boot = 0; boot < BOOTS;)
        if (!transfer(READ, boot)) {
            print("read failed");
            await_next_second();
        } else if (entry.magic == MAGIC)
            boot++;
        else
            return boot;
    print("the journal is full");
    for (;;)
        idle();
}

void main(void) {
    print("booted");
    net_open();
    if (!net_is_deaf())
        enable_power_button();
    virtio_open(VIRTIO_BLOCK, &disk, 1);
    u32 boot = free_sector();
    entry.magic = MAGIC, entry.host = host_number();
    for (;;) {
        entry.last = now();
        if (!transfer(WRITE, boot)) {
            entry.errors++;
            print("write failed");
        } else if (!entry.first) {
            entry.first = now();    /* Only the next write can record when this one has ended. */
            continue;
        }
        obey_power_button();        /* between two writes, as after a clean shutdown */
        net_greet();
        await_next_second();
    }
}
