/* The lab's guest has no operating system. Without KVM, Linux needs seconds of a CPU to boot. */
typedef unsigned char u8;
typedef unsigned short u16;
typedef unsigned int u32;
typedef unsigned long long u64;

static inline u8 inb(u16 port) { u8 v; asm volatile("inb %1, %0" : "=a"(v) : "Nd"(port)); return v; }
static inline u16 inw(u16 port) { u16 v; asm volatile("inw %1, %0" : "=a"(v) : "Nd"(port)); return v; }
static inline u32 inl(u16 port) { u32 v; asm volatile("inl %1, %0" : "=a"(v) : "Nd"(port)); return v; }
static inline void outb(u16 port, u8 v) { asm volatile("outb %0, %1" : : "a"(v), "Nd"(port) : "memory"); }
static inline void outw(u16 port, u16 v) { asm volatile("outw %0, %1" : : "a"(v), "Nd"(port) : "memory"); }
static inline void outl(u16 port, u32 v) { asm volatile("outl %0, %1" : : "a"(v), "Nd"(port) : "memory"); }

static inline void pci_select(u32 slot, u32 offset) { outl(0xcf8, 1u << 31 | slot << 11 | offset); }
static inline u32 pci_read(u32 slot, u32 offset) { pci_select(slot, offset); return inl(0xcfc); }

/* machine.c */
void print(const char *line);   /* to the serial console, which Nova keeps as the console log */
u32 now(void);                  /* seconds since 1970, up to one behind the host's clock */
u32 host_number(void);          /* the N of compute-N */
void enable_power_button(void);
void obey_power_button(void);   /* powers off if the button has been pressed since it was enabled */

/* virtio.c: legacy virtio over PCI, polled, with one request at a time in each queue */
enum { VIRTIO_NET = 0x1000, VIRTIO_BLOCK = 0x1001, VIRTIO_CONFIG = 20 };
struct buffer { void *at; u32 size; int device_writes; };
struct queue { u8 ring[3 * 4096]; u16 port, number, size, submitted; } __attribute__((aligned(4096)));
u16 virtio_open(u16 device, struct queue *queues, int count);   /* its I/O port; 0 if there is none */
void virtio_submit(struct queue *q, const struct buffer *buffers, int count);
int virtio_done(struct queue *q);

/* net.c */
void net_open(void);
int net_is_deaf(void);          /* whether the MAC address says that the guest ignores its power button */
void net_answer(void);
void net_greet(void);           /* sends one packet, until the gateway has answered a ping */
