package redis

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"

	"github.com/redis/go-redis/v9"
)

// The thresholds of the findings. A share is a part of 1.
const (
	latencyWarning       = 100 * time.Millisecond // dbbot itself waits 300 ms for Redis, and then works without it
	minUptime            = 10 * time.Minute
	memoryWarningShare   = 0.80
	memoryCriticalShare  = 0.95
	clientsWarningShare  = 0.75
	clientsCriticalShare = 0.90
	hitsWarningShare     = 0.50
	minJudgedLookups     = 10_000   // with fewer look-ups, the hit rate is not judged
	fragmentationWarning = 1.5      // allocated memory divided by used memory; Redis' own advice calls a higher ratio excessive
	minNotableBytes      = 64 << 20 // the memory of a small Redis always looks fragmented
	lagWarningSeconds    = 10       // since the last message of a replica
)

// The topics, in the order of the report.
var (
	ServerTopic      = ops.Topic{ID: "server", Title: "Server"}
	PasswordTopic    = ops.Topic{ID: "password", Title: "Password"}
	ExposureTopic    = ops.Topic{ID: "exposure", Title: "Exposure"}
	MemoryTopic      = ops.Topic{ID: "memory", Title: "Memory"}
	EvictionTopic    = ops.Topic{ID: "eviction", Title: "Eviction"}
	PersistenceTopic = ops.Topic{ID: "persistence", Title: "Persistence"}
	ReplicationTopic = ops.Topic{ID: "replication", Title: "Replication"}
	ClientsTopic     = ops.Topic{ID: "clients", Title: "Clients"}
	KeysTopic        = ops.Topic{ID: "keys", Title: "Keys"}
	SlowLogTopic     = ops.Topic{ID: "slow_log", Title: "Slow log"}
)

func (n *node) findings() []ops.Finding {
	return []ops.Finding{
		n.infoFinding(ServerTopic, "redis_version", n.judgeServer),
		n.passwordFinding(),
		n.exposureFinding(),
		n.infoFinding(MemoryTopic, "used_memory", n.judgeMemory),
		n.infoFinding(EvictionTopic, "maxmemory_policy", n.judgeEviction),
		n.infoFinding(PersistenceTopic, "rdb_last_save_time", n.judgePersistence),
		n.infoFinding(ReplicationTopic, "role", n.judgeReplication),
		n.infoFinding(ClientsTopic, "connected_clients", n.judgeClients),
		n.infoFinding(KeysTopic, "keyspace_hits", n.judgeKeysAndHitRate),
		n.slowLogFinding(),
	}
}

// worstPerTopic returns one finding for each topic: that of the node with the highest severity. If there are several nodes, the
// summary names it. All nodes have the same topics in the same order.
func worstPerTopic(nodes []*node, findingsByNode [][]ops.Finding) (worst []ops.Finding) {
	for topic := range findingsByNode[0] {
		worstNode := 0
		for i := range findingsByNode {
			if findingsByNode[i][topic].Severity > findingsByNode[worstNode][topic].Severity {
				worstNode = i
			}
		}
		f := findingsByNode[worstNode][topic]
		if len(nodes) > 1 {
			f.Summary = ops.PrintableName(nodes[worstNode].hostPort) + ": " + f.Summary
		}
		worst = append(worst, f)
	}
	return worst
}

// infoFinding judges a topic by INFO. The severity is Unknown if INFO could not be read, or if it does not have the named line, which
// means that the server is not a real Redis.
func (n *node) infoFinding(topic ops.Topic, requiredLine string, judge func(*ops.Finding)) ops.Finding {
	_, hasLine := n.info[requiredLine]
	if n.infoError != nil || !hasLine {
		return n.unknownFinding(topic, cmp.Or(n.infoError, errNotOffered), "+info")
	}
	f := ops.Finding{Topic: topic, Severity: ops.OK}
	judge(&f)
	return f
}

// errNotOffered replaces the error of Redis if a server does not have a value.
var errNotOffered error = redis.Nil

// unknownFinding explains why a command failed: the ACL forbids it, the provider does not offer it, or Redis was too slow.
func (n *node) unknownFinding(topic ops.Topic, err error, neededACLRule string) ops.Finding {
	check := ops.Finding{
		Topic: topic, Severity: ops.Unknown, Summary: "not offered by this Redis",
		Fix: ops.Words("Check the provider's console."),
	}
	if isPermissionError(err) {
		check.Summary = "user " + ops.PrintableName(n.user) + " cannot read it"
		check.Fix = ops.Code("ACL SETUSER " + ops.PrintableName(n.user) + " " + neededACLRule)
	} else if !isReply(err) {
		check.Summary, check.Why, check.Fix = "not read in time", "Redis or the network was too slow.", ops.Words("Ask again.")
	}
	return check
}

func (n *node) infoNumber(name string) float64 {
	value, _ := strconv.ParseFloat(n.info[name], 64)
	return value
}

func (n *node) infoCount(name string) int { return int(n.infoNumber(name)) }

func (n *node) infoDuration(name string) ops.Duration {
	return ops.Duration(n.infoNumber(name) * float64(time.Second))
}

// raiseSeverity changes a finding if the new severity is higher.
func raiseSeverity(f *ops.Finding, severity ops.Severity, why, fix string) {
	if severity > f.Severity {
		f.Severity, f.Why, f.Fix = severity, why, ops.Words(fix)
	}
}

// isUpstash reports whether the server is Upstash's own implementation. It has no settings that clients can change, and
// reports the size of the data instead of memory.
func (n *node) isUpstash() bool { return n.info["upstash_version"] != "" }

// judgeUpstashSize judges the size of the data, which Upstash limits instead of memory. Beyond the limit it refuses writes,
// unless eviction is on (https://upstash.com/docs/redis/features/eviction).
func (n *node) judgeUpstashSize(c *ops.Finding) {
	used, limit := n.infoNumber("total_data_size"), n.infoNumber("max_data_size")
	if limit == 0 {
		c.Summary = ops.Bytes(used).String() + " of data, limit unknown"
		return
	}
	c.Summary = fmt.Sprintf("%s of %s of data, %.0f%%", ops.Bytes(used), ops.Bytes(limit), 100*used/limit)
	const fix = "Delete keys or let them expire, or choose a larger plan or eviction in Upstash's console."
	refusesWrites := n.info["maxmemory_policy"] == noEvictionPolicy
	switch {
	case refusesWrites && used >= memoryCriticalShare*limit:
		raiseSeverity(c, ops.Critical, "The plan's size is almost used up. Then Redis refuses writes.", fix)
	case refusesWrites && used >= memoryWarningShare*limit:
		raiseSeverity(c, ops.Warning, "Not much of the plan's size is left.", fix)
	}
}

func (n *node) judgeMemory(c *ops.Finding) {
	if n.isUpstash() {
		n.judgeUpstashSize(c)
		return
	}
	used, maxMemory, machineMemory := n.infoNumber("used_memory"), n.infoNumber("maxmemory"), n.infoNumber("total_system_memory")
	allocated, fragmentation := n.infoNumber("used_memory_rss"), n.infoNumber("mem_fragmentation_ratio")
	c.Summary = ops.Bytes(used).String() + " used, no limit"
	limit, limitName := machineMemory, "the machine's memory"
	if maxMemory > 0 {
		c.Summary = fmt.Sprintf("%s of %s used, %.0f%%", ops.Bytes(used), ops.Bytes(maxMemory), 100*used/maxMemory)
		limit, limitName = maxMemory, "maxmemory"
	}
	c.Summary += fmt.Sprintf(", fragmentation %.2g", fragmentation)
	isCache := maxMemory > 0 && n.info["maxmemory_policy"] != noEvictionPolicy // the memory of a cache is always full
	isLimited := !isCache && limit > 0
	switch {
	case isLimited && used >= memoryCriticalShare*limit:
		raiseSeverity(c, ops.Critical, "Almost all of "+limitName+" is used. Soon Redis refuses writes, or the system ends it.",
			"Find large keys (redis-cli --bigkeys). Then delete them, let them expire, or raise maxmemory.")
	case isLimited && used >= memoryWarningShare*limit:
		raiseSeverity(c, ops.Warning, "Not much of "+limitName+" is left.", "Find large keys: redis-cli --bigkeys.")
	case allocated-used > minNotableBytes && fragmentation > fragmentationWarning:
		raiseSeverity(c, ops.Warning, "It holds "+ops.Bytes(allocated-used).String()+" more than it uses.",
			"CONFIG SET activedefrag yes, or restart it when few people use it.")
	case used > minNotableBytes && fragmentation > 0 && fragmentation < 0.9:
		raiseSeverity(c, ops.Warning, "A part of it is swapped out, which makes it slow.", "Give the machine more memory, or Redis a smaller maxmemory.")
	case maxMemory == 0:
		fix := fmt.Sprintf("CONFIG SET maxmemory %dmb, also in its file.", max(int(machineMemory/2)>>20, 64))
		if used > machineMemory/4 { // with a limit below the used memory, Redis would refuse all writes at once
			fix = "Set maxmemory well above the " + ops.Bytes(used).String() + " it uses, and below what its machine or container has."
		}
		n.adviseSetting(c, "Without a limit, it grows until the system ends it or another program.", fix)
	}
}

// noEvictionPolicy is the policy under which Redis never deletes keys to free memory.
const noEvictionPolicy = "noeviction"

func (n *node) judgeEviction(c *ops.Finding) {
	policy, evictedKeys := ops.PrintableName(n.info["maxmemory_policy"]), n.infoCount("evicted_keys")
	c.Summary = fmt.Sprintf("%s, %s evicted since the start", cmp.Or(policy, "policy unknown"), ops.FormatCount(evictedKeys, "key"))
	fix := "CONFIG SET maxmemory-policy noeviction, or use a separate Redis for the cache."
	isAlmostFull := n.infoNumber("used_memory") >= memoryWarningShare*n.infoNumber("maxmemory")
	if evictedKeys > 0 || isAlmostFull { // with noeviction, Redis would soon refuse writes
		fix = "Use a separate Redis for the cache. Otherwise raise maxmemory, then set maxmemory-policy to noeviction."
	}
	if n.isUpstash() {
		fix = "Turn off eviction in Upstash's console, or use a separate database for the cache."
	}
	switch {
	case evictedKeys > 0 && policy != noEvictionPolicy:
		raiseSeverity(c, ops.Warning, "The evicted keys may include sessions, queued work or dbbot's limits.", fix)
	case policy != noEvictionPolicy && n.infoNumber("maxmemory")+n.infoNumber("max_data_size") > 0:
		n.adviseSetting(c, "When its memory is full, it evicts any keys.", fix)
	}
}

func (n *node) judgePersistence(c *ops.Finding) {
	saveSetting, isSaveKnown := n.config["save"]
	hasAppendOnlyFile := n.info["aof_enabled"] == "1"
	sinceSnapshot := ops.Duration(time.Since(time.Unix(int64(n.infoNumber("rdb_last_save_time")), 0)))
	changes := ops.FormatCount(n.infoCount("rdb_changes_since_last_save"), "change")
	var files []string
	if hasAppendOnlyFile {
		files = append(files, "append-only file")
	}
	if saveSetting != "" {
		files = append(files, "snapshots")
	}
	c.Summary = fmt.Sprintf("%s, last snapshot %s ago, %s since", cmp.Or(strings.Join(files, " and "), "nothing is saved to disk"), sinceSnapshot, changes)
	const disk = "Check its disk and its log."
	switch {
	case n.info["rdb_last_bgsave_status"] == "err":
		raiseSeverity(c, ops.Critical, "Redis could not write its last snapshot. By default, it then refuses all writes.", disk)
	case n.info["aof_last_write_status"] == "err":
		raiseSeverity(c, ops.Critical, "Redis could not write its append-only file.", disk)
	case n.info["aof_last_bgrewrite_status"] == "err":
		raiseSeverity(c, ops.Warning, "Redis could not rewrite its append-only file, which grows.", disk)
	case !hasAppendOnlyFile && !isSaveKnown:
		c.Summary = fmt.Sprintf("no append-only file, last snapshot %s ago, %s since", sinceSnapshot, changes)
		unknown := n.unknownFinding(c.Topic, cmp.Or(n.configError, errNotOffered), "+config|get")
		c.Severity, c.Why, c.Fix = ops.Unknown, "Check its settings for snapshots.", unknown.Fix
		n.adviceTopics = append(n.adviceTopics, c.Topic)
	case len(files) == 0:
		c.Summary = "nothing is saved to disk"
		n.adviseSetting(c, "A restart deletes everything. That is fine for a cache and for dbbot, but not for queues and sessions.",
			"CONFIG SET appendonly yes, also in its file.")
	}
}

func (n *node) judgeKeysAndHitRate(c *ops.Finding) {
	var keys, expiring int
	for name, value := range n.info {
		var keysInDatabase, expiringInDatabase int
		if !strings.HasPrefix(name, "db") {
			continue
		}
		if _, err := fmt.Sscanf(value, "keys=%d,expires=%d", &keysInDatabase, &expiringInDatabase); err == nil {
			keys += keysInDatabase
			expiring += expiringInDatabase
		}
	}
	hits, misses := n.infoNumber("keyspace_hits"), n.infoNumber("keyspace_misses")
	c.Summary = fmt.Sprintf("%s, %d of them expire", ops.FormatCount(keys, "key"), expiring)
	if hits+misses == 0 {
		return
	}
	rate := hits / (hits + misses)
	c.Summary += fmt.Sprintf(", hit ratio %.0f%%", 100*rate)
	isCacheUseless := rate < hitsWarningShare && hits+misses >= minJudgedLookups
	if isCacheUseless && n.infoCount("evicted_keys") > 0 {
		raiseSeverity(c, ops.Warning, "Most lookups find nothing, and keys were evicted: the memory is too small.",
			"Raise maxmemory, or store less.")
	}
}

func (n *node) judgeServer(c *ops.Finding) {
	product, version := "Redis", n.info["redis_version"]
	for _, name := range []string{"valkey", "dragonfly", "keydb", "upstash"} {
		if ownVersion := n.info[name+"_version"]; ownVersion != "" {
			product, version = strings.ToUpper(name[:1])+name[1:], strings.TrimPrefix(ownVersion, "df-v")
		}
	}
	role := map[string]string{"master": "primary", "slave": "replica"}[n.info["role"]]
	parts := []string{product + " " + ops.PrintableName(version)}
	if role != "" || !n.isUpstash() {
		parts = append(parts, cmp.Or(role, "role unknown"))
	}
	uptime := n.infoDuration("uptime_in_seconds")
	_, isUptimeKnown := n.info["uptime_in_seconds"]
	if isUptimeKnown {
		parts = append(parts, "up "+uptime.String())
	}
	c.Summary = strings.Join(append(parts, "answers in "+ops.Duration(n.latency).String()), ", ")
	switch {
	case n.info["loading"] == "1":
		raiseSeverity(c, ops.Critical, "It is still loading its file, and answers no requests until then.", "Wait. INFO persistence shows its progress.")
	case n.info["cluster_enabled"] == "1" && !n.address.IsCluster:
		raiseSeverity(c, ops.Warning, "It is a cluster node, and cannot store keys of the other nodes.", "Add ?cluster=true to the Redis URL.")
	case n.latency >= latencyWarning:
		raiseSeverity(c, ops.Warning, "Every request to it waits this long.",
			"Check the slow commands below, swapping, and the network between dbbot and Redis.")
	case isUptimeKnown && time.Duration(uptime) < minUptime:
		raiseSeverity(c, ops.Warning, "It has just started.", "If nobody restarted it, check its log.")
	}
}

func (n *node) judgeReplication(c *ops.Finding) {
	if n.info["role"] == "slave" {
		c.Summary = "a replica, up to date with its primary"
		raiseSeverity(c, ops.Critical, "It is read-only, but dbbot needs to write.", "Set redis.url to the primary's address, or to its Sentinels.")
		if n.info["master_link_status"] != "up" {
			c.Summary = "a replica without a connection to its primary"
			c.Why += " Its data is getting old."
		}
		return
	}
	replicas, lagging := n.infoCount("connected_slaves"), 0
	for i := range replicas {
		state := n.info[fmt.Sprintf("slave%d", i)] // ip=…,port=…,state=online,offset=…,lag=0
		var lagSeconds int
		if _, after, found := strings.Cut(state, "lag="); found {
			_, _ = fmt.Sscanf(after, "%d", &lagSeconds)
		}
		isOffline := state != "" && !strings.Contains(state, "state=online")
		if lagSeconds > lagWarningSeconds || isOffline {
			lagging++
		}
	}
	switch {
	case replicas == 0:
		c.Summary = "no replica"
	case lagging == 0:
		c.Summary = ops.FormatCount(replicas, "replica") + " up to date"
	default:
		c.Summary = fmt.Sprintf("%d of %s behind", lagging, ops.FormatCount(replicas, "replica"))
		raiseSeverity(c, ops.Warning, "If the primary fails now, recent writes are lost.",
			"Check the network between them, and client-output-buffer-limit.")
	}
}

func (n *node) judgeClients(c *ops.Finding) {
	connected, maxClients, refused := n.infoCount("connected_clients"), n.infoCount("maxclients"), n.infoCount("rejected_connections")
	c.Summary = ops.FormatCount(connected, "client")
	if maxClients > 0 {
		c.Summary = fmt.Sprintf("%d of %s", connected, ops.FormatCount(maxClients, "client"))
	}
	c.Summary += fmt.Sprintf(", %d waiting in a blocking command", n.infoCount("blocked_clients"))
	share := float64(connected) / float64(max(maxClients, 1))
	const fix = "Close idle connections (timeout, or a pool in the application), or raise maxclients."
	switch {
	case maxClients > 0 && share >= clientsCriticalShare:
		raiseSeverity(c, ops.Critical, "Soon nobody else can connect.", fix)
	case refused > 0:
		raiseSeverity(c, ops.Warning, ops.FormatCount(refused, "connection")+" refused since the start, because there were too many.", fix)
	case maxClients > 0 && share >= clientsWarningShare:
		raiseSeverity(c, ops.Warning, "Few connections are left.", fix)
	}
}
