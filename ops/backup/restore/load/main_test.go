package load

import (
	"testing"

	"github.com/dbbot/dbbot/ops/testkit/restoretest"
)

func TestMain(m *testing.M) { restoretest.RunTests(m) }
