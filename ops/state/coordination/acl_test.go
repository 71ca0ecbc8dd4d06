package coordination

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/testkit"

	"github.com/redis/go-redis/v9"
)

// createACLUser creates a user with only these rights, and returns the URL with that user.
func createACLUser(t *testing.T, s *redisServer, rights string) string {
	t.Helper()
	arguments := []any{"ACL", "SETUSER", "dbbot", "reset", "on", ">pw"}
	for right := range strings.FieldsSeq(rights) {
		arguments = append(arguments, right)
	}
	runCommand(t, openCoordinator(t, s.url), arguments...)
	return strings.Replace(s.url, "redis://", "redis://dbbot:pw@", 1)
}

// The documented rights are enough for all features, and do not allow access to other keys.
func TestRequiredRedisACLAllowsAllFeaturesAndNothingElse(t *testing.T) {
	s := startServer(t, 0, "--maxmemory", "64mb", "--maxmemory-policy", "noeviction")
	url := createACLUser(t, s, RequiredACL)
	first, second := openCoordinator(t, url+"/1"), openCoordinator(t, url+"/1")
	checkAllFeatures(t, first, second)
	info, err := clientOf(first).Info(t.Context()).Result() // `/db redis` uses INFO
	if err != nil || !strings.Contains(info, "noeviction") {
		t.Errorf("INFO = %s, %v; want it to include noeviction", info, err)
	}
	for _, forbidden := range [][]any{
		{"FLUSHALL"},
		{"CONFIG", "GET", "*"},
		{"KEYS", "*"},
		{"GET", "sessions:1"},
		{"SET", "sessions:1", "x"},
		{"MONITOR"},
		{"ACL", "LIST"},
		{"SHUTDOWN"},
		{"EVAL", "return redis.call('GET', 'sessions:1')", 0},
	} {
		var reply redis.Error
		err := clientOf(first).Do(t.Context(), forbidden...).Err()
		isDenied := errors.As(err, &reply) && (strings.Contains(err.Error(), "NOPERM") || strings.Contains(err.Error(), "can't access"))
		if !isDenied {
			t.Errorf("%v: %v, want a permission error", forbidden, err)
		}
	}
}

func TestRequiredRedisClusterACLAllowsAllFeatures(t *testing.T) {
	testkit.SkipIfShort(t)
	nodes := startCluster(t)
	var url string
	for _, s := range nodes {
		url = createACLUser(t, s, RequiredACL+" "+RequiredClusterACL)
	}
	first, second := openCoordinator(t, url+"?cluster=true"), openCoordinator(t, url+"?cluster=true")
	checkAllFeatures(t, first, second)
}

// Every right is necessary: without it, Ping fails or a feature no longer uses Redis.
func TestEveryRightInRequiredRedisACLIsNeeded(t *testing.T) {
	s := startServer(t, 0)
	for right := range strings.FieldsSeq(RequiredACL) {
		t.Run(right, func(t *testing.T) {
			runCommand(t, openCoordinator(t, s.url), "FLUSHALL")
			url := createACLUser(t, s, strings.Replace(" "+RequiredACL+" ", " "+right+" ", " ", 1))
			if !failsAnywhere(t, openCoordinator(t, url+"/1")) {
				t.Error("all features work without this right, want one to fail")
			}
		})
	}
}

// failsAnywhere reports whether any feature does not get its answer from Redis.
func failsAnywhere(t *testing.T, c *Coordinator) bool {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	key := ops.NewReference()
	checks := []func() error{
		func() error { return c.Ping(ctx) },
		func() error { return clientOf(c).Info(ctx).Err() },
	}
	for _, use := range []func(){
		func() { c.TryClaimKey(ctx, key) },
		func() { c.TakeCommandAllowance(ctx, ana) },
		func() { c.StoreValue(ctx, key, []byte("x")) },
		func() { c.LoadValue(ctx, key) },
	} {
		checks = append(checks, func() error {
			use()
			if !c.breaker.openUntil.IsZero() {
				return errors.New("Redis refused")
			}
			return nil
		})
	}
	for _, check := range checks {
		if err := check(); err != nil {
			return true
		}
	}
	return false
}
