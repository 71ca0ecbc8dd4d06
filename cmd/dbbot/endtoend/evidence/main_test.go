package evidence

import (
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/endtoend/worldtest"
)

func TestMain(m *testing.M) { worldtest.Main(m) }
