package redis

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
)

// clientConnection is a connection through the Redis client.
type clientConnection struct{ client redis.UniversalClient }

// newConnection does no I/O.
func newConnection(o *redis.UniversalOptions) connection {
	LimitOptions(o, readTimeout, maxConnections)
	o.OnConnect = nil // these short connections need no name
	return clientConnection{redis.NewUniversalClient(o)}
}

func (c clientConnection) ping(ctx context.Context) error { return c.client.Ping(ctx).Err() }

func (c clientConnection) close() {
	_ = c.client.Close() // nothing is lost if closing fails
}

// errNoSlots has the words of Redis' own error. It is for a cluster in which no node has any keys assigned, for
// example because the nodes have lost their files.
var errNoSlots = errors.New("CLUSTERDOWN no node has any slots")

// readNodes reads all nodes. It fails if one of them cannot be read at all.
func (c clientConnection) readNodes(ctx context.Context) (nodes []*node, err error) {
	var mu sync.Mutex
	addNode := func(ctx context.Context, client *redis.Client) error {
		n := &node{hostPort: client.Options().Addr}
		err := readNode(ctx, client, n)
		mu.Lock()
		defer mu.Unlock()
		nodes = append(nodes, n)
		return err
	}
	switch client := c.client.(type) {
	case *redis.ClusterClient:
		err = client.ForEachMaster(ctx, addNode)
		if err == nil && len(nodes) == 0 {
			err = errNoSlots
		}
	case *redis.Client:
		err = addNode(ctx, client)
	}
	return nodes, err
}

// configNames are the settings to read. Each needs a command of its own, because CONFIG GET accepts only one name
// before Redis 7. None of them is a secret.
var configNames = []string{"bind", "protected-mode", "save"}

// readNode opens the connection, measures the latency with a second command, and then reads everything in one
// round trip.
func readNode(ctx context.Context, client *redis.Client, n *node) error {
	if err := client.Ping(ctx).Err(); err != nil && !canAnswerMore(err) {
		return err
	}
	start := time.Now()
	_ = client.Ping(ctx).Err() // an error reply has the same latency
	n.latency = time.Since(start)

	pipeline := client.Pipeline()
	info, slowLog := pipeline.Info(ctx), pipeline.SlowLogGet(ctx, maxSlowLogEntries)
	var settings []*redis.MapStringStringCmd
	for _, name := range configNames {
		settings = append(settings, pipeline.ConfigGet(ctx, name))
	}
	if _, err := pipeline.Exec(ctx); err != nil && !isReply(err) {
		return err
	}
	n.info, n.infoError = parseInfo(info.Val()), info.Err()
	n.slowEntries, n.slowLogError = slowLog.Val(), slowLog.Err()
	n.config = map[string]string{}
	for _, setting := range settings {
		n.configError = cmp.Or(n.configError, setting.Err())
		maps.Copy(n.config, setting.Val())
	}
	return nil
}

// canAnswerMore reports whether Redis answers other commands after it has answered PING with an error. It does so
// while it loads its file, or if it cannot write the file, but not if the login failed.
func canAnswerMore(err error) bool {
	hasCode := func(code string) bool { return strings.HasPrefix(err.Error(), code) }
	isLoginError := slices.ContainsFunc([]string{"NOAUTH", "WRONGPASS", "DENIED"}, hasCode)
	return isReply(err) && !isLoginError
}
