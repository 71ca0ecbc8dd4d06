package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit"
)

var redisClientPattern = regexp.MustCompile(`\bredis\.(Universal|Cluster)?Client\b|\bredis_rate\.Limiter\b`)

// Go compiles the client's methods again in each package that can reach its type, which takes seconds.
func TestOnlyFilesBehindInterfacesNameTheRedisClient(t *testing.T) {
	t.Parallel()
	want := []string{"ops/state/coordination/redis.go", "ops/status/redis/connection.go"}

	var got []string
	for file := range importsOfAll(t) {
		source, err := os.ReadFile(filepath.Join(programtest.Root, file))
		testkit.FailOnError(t, err)
		if !strings.HasSuffix(file, "_test.go") && redisClientPattern.Match(source) {
			got = append(got, filepath.ToSlash(file))
		}
	}

	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Errorf("files that name the client = %q, want %q", got, want)
	}
}
