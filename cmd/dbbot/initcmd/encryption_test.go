package initcmd

import (
	"bufio"
	"io"
	"slices"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops/testkit/pgtest"
)

func TestInitTakesKeysFromTheStoreOnlyWithConsentOrProof(t *testing.T) {
	t.Parallel()
	own := pgtest.Must(age.GenerateX25519Identity())
	unrelated := pgtest.Must(age.GenerateX25519Identity())
	earlier := []string{own.Recipient().String(), pgtest.Must(age.GenerateX25519Identity()).Recipient().String()}

	for name, test := range map[string]struct {
		identity, typed string
		want            []string
	}{
		"script without a key":    {},
		"script with another key": {identity: unrelated.String()},
		"script with one key":     {identity: own.String(), want: earlier[:1]},
		"declined":                {typed: "n\n"},
		"key stays offline":       {typed: "\n\n", want: earlier},
	} {
		process := &terminal.Process{
			Env:           configtest.NewEnvironment(map[string]string{identityVariable: test.identity}),
			Stderr:        io.Discard,
			IsInteractive: test.typed != "",
		}
		s := setupRun{Command: Command{Dir: t.TempDir()}, process: process, newSecrets: map[string]string{}}
		s.prompt = prompter{process: process, input: bufio.NewReader(strings.NewReader(test.typed)), ctx: t.Context()}

		if got := s.chooseRecipients("shop", earlier); !slices.Equal(got, test.want) || len(s.newSecrets) > 0 {
			t.Errorf("%s: got %q and %d secrets, want %q and none", name, got, len(s.newSecrets), test.want)
		}
	}
}
