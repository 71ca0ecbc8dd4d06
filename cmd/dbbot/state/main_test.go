package state

import (
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
)

func TestMain(m *testing.M) { programtest.Main(m, nil) }
