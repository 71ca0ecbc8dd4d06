package connect

import (
	"os"
	"testing"

	"github.com/dbbot/dbbot/ops/testkit/clustertest"
)

func TestMain(m *testing.M) { os.Exit(clustertest.Run(m)) }
