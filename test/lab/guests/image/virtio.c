/* The legacy interface of virtio over PCI, as in section 4.1.4.8 of virtio 1.1. */
#include "guest.h"

enum { FEATURES = 4, QUEUE_PAGE = 8, QUEUE_SIZE = 12, QUEUE_SELECT = 14, NOTIFY = 16, STATUS = 18 };
enum { FOUND = 1 | 2, READY = FOUND | 4 };
struct descriptor { u64 at; u32 size; u16 flags, next; };
enum { NEXT = 1, WRITE = 2 };

u16 virtio_open(u16 device, struct queue *queues, int count) {
    u32 slot = 0;
    while (pci_read(slot, 0) != ((u32)device << 16 | 0x1af4))
        if (++slot == 32)
            return 0;
    u16 port = pci_read(slot, 0x10) & ~3;
    pci_select(slot, 4);
    outw(0xcfc, 1 | 4);         /* I/O ports and DMA */
    outb(port + STATUS, 0);
    outb(port + STATUS, FOUND);
    outl(port + FEATURES, 0);   /* For a driver that cannot flush, QEMU flushes after each write. */
    for (int n = 0; n < count; n++) {
        outw(port + QUEUE_SELECT, n);
        queues[n].port = port, queues[n].number = n, queues[n].size = inw(port + QUEUE_SIZE);
        outl(port + QUEUE_PAGE, (u32)queues[n].ring / 4096);
    }
    outb(port + STATUS, READY);
    return port;
}

/* Each ring begins with its flags and its index. Every request begins at descriptor 0, so the
 * entries of the available ring stay 0. */
static volatile u16 *available(struct queue *q) { return (u16 *)(q->ring + q->size * sizeof(struct descriptor)); }
static volatile u16 *used(struct queue *q) { return (u16 *)(((u32)(available(q) + 3 + q->size) + 4095) & ~4095); }

void virtio_submit(struct queue *q, const struct buffer *buffers, int count) {
    volatile struct descriptor *d = (struct descriptor *)q->ring;
    for (int n = 0; n < count; n++) {
        d[n].at = (u32)buffers[n].at, d[n].size = buffers[n].size, d[n].next = n + 1;
        d[n].flags = (n + 1 < count ? NEXT : 0) | (buffers[n].device_writes ? WRITE : 0);
    }
    asm volatile("" : : : "memory");
    available(q)[1] = ++q->submitted;
    outw(q->port + NOTIFY, q->number);
}

int virtio_done(struct queue *q) {
    int done = used(q)[1] == q->submitted;
    asm volatile("" : : : "memory");
    return done;
}
