package privateserver

import (
	"math/rand/v2"
	"net"
	"strconv"
)

// FindFreePort returns a free port on loopback. The port is below the range that systems use for outgoing connections (from 32768 on Linux,
// from 49152 elsewhere), because an outgoing connection could take the port before the server starts, or while it restarts.
func FindFreePort() (port int, err error) {
	for range maxStartAttempts {
		port = 10_000 + rand.IntN(20_000)
		l, listenErr := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(port)))
		if listenErr == nil {
			return port, l.Close()
		}
		err = listenErr
	}
	return 0, err
}
