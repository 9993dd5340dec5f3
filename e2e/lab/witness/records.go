package main

import (
	"bufio"
	"bytes"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"sync"
	"syscall"
)

const (
	recordsPort = ":7000"
	recordsFile = "/data/records"
	// The records begin after the sectors of the lock, which may be on the same disk.
	recordsOffset = 64 << 10
	readBytes     = 256 << 10
)

// serveRecords lets a client write numbered records to two disks, and read them back. It does nothing in a guest without
// a volume named "records". Each line is a request, and gets one line:
//
//	write N    "N", when record N is on the root disk and then on that volume
//	check      "BOOT A B": the last record before the first gap on each
func serveRecords(boot string) {
	disks, _ := filepath.Glob("/sys/block/vd*")
	for _, disk := range disks {
		if word(disk+"/serial") == "records" {
			say("RECORDS-FAILED %v", listenForRecords(boot, recordsFile, "/dev/"+filepath.Base(disk)))
		}
	}
}

type records struct {
	sync.Mutex
	boot   string
	files  []*os.File
	buffer []byte
}

func listenForRecords(boot string, paths ...string) error {
	buffer, err := syscall.Mmap(-1, 0, readBytes, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_ANON|syscall.MAP_PRIVATE)
	if err != nil {
		return err
	}
	store := &records{boot: boot, buffer: buffer}
	for _, path := range paths {
		// Past the guest's cache, which moves with its memory and would hide a lost write.
		file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|syscall.O_DIRECT|syscall.O_DSYNC, 0o644)
		if err != nil {
			return err
		}
		store.files = append(store.files, file)
	}
	listener, err := net.Listen("tcp4", recordsPort)
	for err == nil {
		var client net.Conn
		if client, err = listener.Accept(); err == nil {
			go store.serve(client)
		}
	}
	return err
}

func (r *records) serve(client net.Conn) {
	defer client.Close()
	for lines := bufio.NewScanner(client); lines.Scan(); {
		fmt.Fprintln(client, r.answer(lines.Text()))
	}
}

func (r *records) answer(request string) string {
	r.Lock()
	defer r.Unlock()
	var n int64
	if _, err := fmt.Sscanf(request, "write %d", &n); err != nil {
		return fmt.Sprintf("%s %d %d", r.boot, r.last(r.files[0]), r.last(r.files[1]))
	}
	copy(r.buffer, record(n))
	for _, file := range r.files {
		if _, err := file.WriteAt(r.buffer[:sectorBytes], offsetOf(n)); err != nil {
			return fmt.Sprintf("FAILED %v", err)
		}
	}
	return fmt.Sprint(n)
}

func (r *records) last(file *os.File) int64 {
	for n := int64(1); ; {
		count, _ := syscall.Pread(int(file.Fd()), r.buffer, offsetOf(n))
		for at := 0; at < readBytes; at, n = at+sectorBytes, n+1 {
			if at+sectorBytes > count || !bytes.Equal(r.buffer[at:at+sectorBytes], record(n)) {
				return n - 1
			}
		}
	}
}

func offsetOf(n int64) int64 {
	return recordsOffset + (n-1)*sectorBytes
}

func record(n int64) []byte {
	return sector(fmt.Sprintf("record %d", n))
}
