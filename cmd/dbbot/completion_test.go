package main

import (
	"os/exec"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
)

func TestShellCompletionSuggestsCommandsAndFlags(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"dbbot backup l": "list\n", "dbbot --x backup show --ke": "", "dbbot dem": "demo\n", "dbbot lint --fo": "--format\n", "dbbot nothing ": "",
	} {
		if code, words, errs := programtest.Run(t, map[string]string{"COMP_LINE": line}, "completion", "words"); code != 0 || words != want {
			t.Errorf("%s: words = %q, exit %d, want %q: %s", line, words, code, want, errs)
		}
	}
	for shell, more := range map[string]string{
		"bash": "dbbot() { echo \"$COMP_LINE$*\"; }; COMP_LINE='dbbot ba more' COMP_POINT=8; _dbbot; [ \"$COMPREPLY\" = 'dbbot bacompletion words' ]", "zsh": "", "fish": "",
	} {
		code, script, errs := programtest.Run(t, nil, "completion", shell)
		if code != 0 || script == "" {
			t.Errorf("%s: exit %d, want 0 and a script: %s\n%s", shell, code, errs, script)
		}
		if program, err := exec.LookPath(shell); err == nil && more != "" {
			if out, err := exec.CommandContext(t.Context(), program, "-c", script+more).CombinedOutput(); err != nil {
				t.Errorf("the script for %s failed: %v\n%s", shell, err, out)
			}
		}
	}
}
