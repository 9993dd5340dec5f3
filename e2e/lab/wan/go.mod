module quorate.dev/e2e/lab/wan

go 1.27
