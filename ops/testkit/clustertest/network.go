package clustertest

import (
	"bytes"
	"context"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops/testkit"
)

const (
	packetBytes = 64 << 10
	// maxPacketsInFlight allows 16 MB for each round trip, which is more than the window of a real connection.
	maxPacketsInFlight = 256
)

// Network is the way to a distant server, on loopback. It delays packets in both directions and counts round trips.
// It can also suspend the server, as serverless providers do.
type Network struct {
	URL string // the database for which NewNetwork was called

	tb            testing.TB
	listener      net.Listener
	serverAddress string
	roundTripTime atomic.Int64 // a time.Duration
	roundTrips    atomic.Int64
	connections   atomic.Int64
	serverBytes   atomic.Int64
	clientBytes   atomic.Int64

	mu        sync.Mutex
	awake     context.Context // ends at a suspension, and all connections with it
	endAwake  context.CancelFunc
	coldStart time.Duration // of the next connection; 0 if the server is awake or starting
	awakeAt   time.Time
}

// NewNetwork puts a network in front of a database's server until the end of the test.
func NewNetwork(tb testing.TB, databaseURL string, roundTripTime time.Duration) *Network {
	tb.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	testkit.FailOnError(tb, err)

	n := &Network{tb: tb, listener: listener, serverAddress: parseURL(tb, databaseURL).Host}
	n.awake, n.endAwake = context.WithCancel(context.Background())
	n.URL = n.URLThrough(databaseURL)
	n.SetRoundTripTime(roundTripTime)

	var carriers sync.WaitGroup
	accepting := make(chan struct{})
	go func() {
		defer close(accepting)
		n.acceptClients(&carriers)
	}()
	tb.Cleanup(func() {
		_ = listener.Close()
		<-accepting
		n.Suspend(0)
		carriers.Wait()
	})
	return n
}

// URLThrough returns the address that reaches a database of the same server over this network.
func (n *Network) URLThrough(databaseURL string) string {
	n.tb.Helper()
	u := parseURL(n.tb, databaseURL)
	u.Host = n.listener.Addr().String()
	return u.String()
}

func (n *Network) SetRoundTripTime(roundTripTime time.Duration) {
	n.roundTripTime.Store(int64(roundTripTime))
}

// RoundTrips counts how often a client has written after an answer, on all connections. TCP's handshake counts, too.
func (n *Network) RoundTrips() int { return int(n.roundTrips.Load()) }

// Connections counts the connections that clients have opened.
func (n *Network) Connections() int { return int(n.connections.Load()) }

// ClientBytes counts what the server has received.
func (n *Network) ClientBytes() int { return int(n.clientBytes.Load()) }

// ServerBytes counts what the server has sent, which providers charge as transfer.
func (n *Network) ServerBytes() int { return int(n.serverBytes.Load()) }

// Suspend closes all connections. The next one wakes the server, and all clients wait until coldStart has passed.
func (n *Network) Suspend(coldStart time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.endAwake()
	n.awake, n.endAwake = context.WithCancel(context.Background())
	n.coldStart = coldStart
}

// wakeServer returns a context that ends with the next suspension, and the time from which the server answers.
func (n *Network) wakeServer() (awake context.Context, awakeAt time.Time) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.coldStart > 0 {
		n.awakeAt, n.coldStart = time.Now().Add(n.coldStart), 0
	}
	return n.awake, n.awakeAt
}

func (n *Network) acceptClients(carriers *sync.WaitGroup) {
	for {
		client, err := n.listener.Accept()
		if err != nil {
			return
		}

		n.connections.Add(1)
		n.roundTrips.Add(1)
		awake, awakeAt := n.wakeServer()
		carriers.Go(func() { n.carryConnection(awake, client, awakeAt) })
	}
}

func (n *Network) carryConnection(awake context.Context, client net.Conn, awakeAt time.Time) {
	ctx, cancel := context.WithCancel(awake)
	defer cancel()
	context.AfterFunc(ctx, func() { _ = client.Close() })

	handshakeEnd := time.Now().Add(time.Duration(n.roundTripTime.Load()))
	if !sleepUntil(ctx, handshakeEnd) || !sleepUntil(ctx, awakeAt) {
		return
	}
	server, err := new(net.Dialer).DialContext(ctx, "tcp", n.serverAddress)
	if err != nil {
		return
	}
	context.AfterFunc(ctx, func() { _ = server.Close() })

	var awaitsAnswer atomic.Bool
	countBytes := func(data []byte) { n.serverBytes.Add(int64(len(data))) }
	countRequest := func(data []byte) {
		n.clientBytes.Add(int64(len(data)))
		if !isTLSAlert(data) && !awaitsAnswer.Swap(true) {
			n.roundTrips.Add(1)
		}
	}

	var directions sync.WaitGroup
	directions.Go(func() {
		defer cancel()
		deliverPackets(ctx, n.readPackets(ctx, client, countRequest), server, func() {})
	})
	directions.Go(func() {
		defer cancel()
		deliverPackets(ctx, n.readPackets(ctx, server, countBytes), client, func() { awaitsAnswer.Store(false) })
	})
	directions.Wait()
}

// isTLSAlert recognises the record that ends a session of TLS 1.3 by its length, which no message of PostgreSQL has.
// It awaits no answer, but a busy client may write it after the alert of the server has arrived.
func isTLSAlert(data []byte) bool {
	const header = "\x17\x03\x03\x00\x13"
	return bytes.HasPrefix(data, []byte(header))
}

type packet struct {
	data      []byte
	arrivesAt time.Time
}

// readPackets closes its channel when the connection ends.
func (n *Network) readPackets(ctx context.Context, from net.Conn, afterRead func(data []byte)) <-chan packet {
	packets := make(chan packet, maxPacketsInFlight)
	go func() {
		defer close(packets)
		buffer := make([]byte, packetBytes)
		for {
			size, err := from.Read(buffer)
			if err != nil {
				return
			}

			afterRead(buffer[:size])
			arrivesAt := time.Now().Add(time.Duration(n.roundTripTime.Load()) / 2)
			select {
			case packets <- packet{bytes.Clone(buffer[:size]), arrivesAt}:
			case <-ctx.Done():
				return
			}
		}
	}()
	return packets
}

func deliverPackets(ctx context.Context, packets <-chan packet, to net.Conn, beforeWrite func()) {
	for p := range packets {
		if !sleepUntil(ctx, p.arrivesAt) {
			return
		}

		beforeWrite()
		if _, err := to.Write(p.data); err != nil {
			return
		}
	}
}

// sleepUntil returns false if ctx ends first.
func sleepUntil(ctx context.Context, end time.Time) bool {
	if !time.Now().Before(end) {
		return true
	}

	select {
	case <-time.After(time.Until(end)):
		return true
	case <-ctx.Done():
		return false
	}
}
