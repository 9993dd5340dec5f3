// Command wan is a long cable: it makes two TUN devices, and what is sent into one comes out of the other after a delay.
// It stands in for netem, which not every kernel has. It ends when either device is removed.
//
// usage: wan DEVICE DEVICE DELAY        (such as 25ms, each way)
package main

import (
	"log"
	"os"
	"syscall"
	"time"
	"unsafe"
)

const (
	mtu = 1500
	// Room for 10 Gbit/s over 25 ms: the queue of the device drops packets, not this one.
	inFlight = 32 << 10
)

type packet struct {
	due   time.Time
	bytes []byte
}

func main() {
	if len(os.Args) != 4 {
		log.Fatal("usage: wan DEVICE DEVICE DELAY")
	}
	delay, err := time.ParseDuration(os.Args[3])
	if err != nil {
		log.Fatal(err)
	}
	one, other := open(os.Args[1]), open(os.Args[2])
	go carry(one, other, delay)
	carry(other, one, delay)
}

func open(name string) int {
	device, err := syscall.Open("/dev/net/tun", syscall.O_RDWR, 0)
	if err != nil {
		log.Fatalf("/dev/net/tun: %v", err)
	}
	request := struct {
		name  [syscall.IFNAMSIZ]byte
		flags uint16
		_     [22]byte
	}{flags: syscall.IFF_TUN | syscall.IFF_NO_PI}
	copy(request.name[:], name)
	if _, _, errno := syscall.Syscall(syscall.SYS_IOCTL, uintptr(device), syscall.TUNSETIFF, uintptr(unsafe.Pointer(&request))); errno != 0 {
		log.Fatalf("%s: %v", name, errno)
	}
	return device
}

func carry(from, to int, delay time.Duration) {
	cable := make(chan packet, inFlight)
	go func() {
		for next := range cable {
			time.Sleep(time.Until(next.due))
			// A device that is down loses the packet.
			_, _ = syscall.Write(to, next.bytes)
		}
	}()
	for {
		buffer := make([]byte, mtu)
		count, err := syscall.Read(from, buffer)
		if err == syscall.EINTR {
			continue
		}
		if err != nil {
			log.Fatal(err)
		}
		cable <- packet{time.Now().Add(delay), buffer[:count]}
	}
}
