module quorate.dev/e2e/lab/watchdog

go 1.27

require (
	github.com/hanwen/go-fuse/v2 v2.12.1
	golang.org/x/sys v0.51.0
)
