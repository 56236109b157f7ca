/* The guest answers ARP and ping. Its address is 10.99.0.N, where N is the last byte of its MAC
 * address, so it needs no DHCP. Like any operating system it also speaks first: it pings its
 * gateway until that has answered. */
#include "guest.h"

enum { RECEIVE, SEND };
enum { DESTINATION = 0, SOURCE = 6, TYPE = 12 };                /* offsets in a frame */
enum { ARP_OPERATION = 21, ARP_SENDER = 22, ARP_TARGET = 32, ARP_SIZE = 42 };
enum { IP_SIZE = 16, IP_PROTOCOL = 23, IP_SUM = 24, IP_SOURCE = 26, IP_DESTINATION = 30, ICMP_TYPE = 34, ICMP_SUM = 36, ICMP_ID = 38 };
enum { PING_SIZE = 98 };

static struct queue queues[2];
static u16 port;
static u8 mac[6], ip[4] = {10, 99, 0};
static struct packet { u8 header[10], frame[1514]; } packet, greeting;
static const u8 gateway[4] = {10, 99, 0, 1};
static u8 gateway_mac[6] = {0xff, 0xff, 0xff, 0xff, 0xff, 0xff};
static enum { RESOLVING, PINGING, ANSWERED } contact;

static void copy(u8 *to, const u8 *from, int size) { while (size--) *to++ = *from++; }
static int is_mine(const u8 *a) { return a[0] == ip[0] && a[1] == ip[1] && a[2] == ip[2] && a[3] == ip[3]; }
static u32 number(const u8 *at) { return at[0] << 8 | at[1]; }

static void submit(int queue, struct packet *p, u32 size) {
    struct buffer parts[] = {{p->header, sizeof p->header, queue == RECEIVE}, {p->frame, size, queue == RECEIVE}};
    virtio_submit(&queues[queue], parts, 2);
}

static void send(struct packet *p, u32 size) {
    submit(SEND, p, size);
    while (!virtio_done(&queues[SEND]))
        asm volatile("hlt");
}

/* notice follows the gateway's answers to net_greet. */
static void notice(const u8 *f) {
    if (number(f + TYPE) == 0x806 && f[ARP_OPERATION] == 2 && is_mine(f + ARP_TARGET + 6) && contact == RESOLVING) {
        copy(gateway_mac, f + ARP_SENDER, 6);
        contact = PINGING;
    }
    if (number(f + TYPE) == 0x800 && f[IP_PROTOCOL] == 1 && f[ICMP_TYPE] == 0 && is_mine(f + IP_DESTINATION))
        contact = ANSWERED;
}

void net_greet(void) {
    static const u8 arp[] = {8, 6, 0, 1, 8, 0, 6, 4, 0, 1};     /* from the frame's type on */
    static const u8 ping[] = {8, 0, 0x45, 0, 0, PING_SIZE - 14, 0, 0, 0, 0, 64, 1};
    u8 *f = greeting.frame;
    if (!port || contact == ANSWERED)
        return;
    for (int n = 0; n < PING_SIZE; n++)
        ((volatile u8 *)f)[n] = 0;      /* there is no memset */
    copy(f + DESTINATION, gateway_mac, 6);
    copy(f + SOURCE, mac, 6);
    if (contact == RESOLVING) {
        copy(f + TYPE, arp, sizeof arp);
        copy(f + ARP_SENDER, mac, 6);
        copy(f + ARP_SENDER + 6, ip, 4);
        copy(f + ARP_TARGET + 6, gateway, 4);
        send(&greeting, ARP_SIZE);
        return;
    }
    copy(f + TYPE, ping, sizeof ping);
    copy(f + IP_SOURCE, ip, 4);
    copy(f + IP_DESTINATION, gateway, 4);
    u32 sum = 0;
    for (int n = 14; n < ICMP_TYPE; n += 2)
        sum += number(f + n);
    sum = ~(sum + (sum >> 16));
    f[IP_SUM] = sum >> 8, f[IP_SUM + 1] = sum;
    f[ICMP_TYPE] = 8, f[ICMP_SUM] = 0xf7, f[ICMP_SUM + 1] = 0xfe;
    f[ICMP_ID + 1] = 1;     /* OVN drops a reply that is all zeros */
    send(&greeting, PING_SIZE);
}

/* reply turns a request into its reply and returns the size of that, or 0 if no reply is due. */
static u32 reply(u8 *f) {
    copy(f + DESTINATION, f + SOURCE, 6);
    copy(f + SOURCE, mac, 6);
    if (number(f + TYPE) == 0x806 && f[ARP_OPERATION] == 1 && is_mine(f + ARP_TARGET + 6)) {
        f[ARP_OPERATION] = 2;
        copy(f + ARP_TARGET, f + ARP_SENDER, 10);
        copy(f + ARP_SENDER, mac, 6);
        copy(f + ARP_SENDER + 6, ip, 4);
        return ARP_SIZE;
    }
    if (number(f + TYPE) == 0x800 && f[IP_PROTOCOL] == 1 && f[ICMP_TYPE] == 8 && is_mine(f + IP_DESTINATION)) {
        copy(f + IP_DESTINATION, f + IP_SOURCE, 4);
        copy(f + IP_SOURCE, ip, 4);
        f[ICMP_TYPE] = 0;
        u32 sum = number(f + ICMP_SUM) + 0x800;     /* RFC 1624: only the type has changed */
        sum += sum >> 16;
        f[ICMP_SUM] = sum >> 8, f[ICMP_SUM + 1] = sum;
        u32 size = 14 + number(f + IP_SIZE);
        return size <= sizeof packet.frame ? size : 0;
    }
    return 0;
}

void net_open(void) {
    if (!(port = virtio_open(VIRTIO_NET, queues, 2)))
        return;
    for (int n = 0; n < 6; n++)
        mac[n] = inb(port + VIRTIO_CONFIG + n);
    ip[3] = mac[5];
    submit(RECEIVE, &packet, sizeof packet.frame);
}

int net_is_deaf(void) { return mac[4] == 1; }

void net_answer(void) {
    while (port && virtio_done(&queues[RECEIVE])) {
        notice(packet.frame);
        u32 size = reply(packet.frame);
        if (size)
            send(&packet, size);
        submit(RECEIVE, &packet, sizeof packet.frame);
    }
}
