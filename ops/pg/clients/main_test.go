package clients

import (
	"os"
	"testing"

	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestMain(m *testing.M) {
	if os.Getenv(childEnv) != "" {
		runCommandUntilKilled()
		return
	}
	os.Exit(clustertest.Run(m))
}
