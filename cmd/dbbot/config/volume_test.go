package config

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/rules/policy"
)

func TestStateFolderInsideImageIsWarning(t *testing.T) {
	image := t.TempDir()
	marker := filepath.Join(image, "started")
	if err := os.WriteFile(marker, nil, 0o600); err != nil {
		t.Fatal(err)
	}

	for name, test := range map[string]struct {
		dir, marker string
		stateURL    ops.Secret
		want        int
	}{
		"inside the image":    {image, marker, "", 1},
		"on a volume":         {"/dev", marker, "", 0},
		"without a container": {image, marker + "-not", "", 0},
		"tables elsewhere":    {image, marker, "postgres://db/state", 0},
	} {
		c := Config{Path: filepath.Join(test.dir, DefaultFile), State: Server{URL: test.stateURL}, Audit: Audit{Key: "key"}}
		c.Policy = []policy.Entry{{Environments: []string{"*"}, Rules: map[ops.Risk]policy.Rule{ops.RiskChange: {Allow: []string{"everyone"}}}}}
		if got := c.findMissingVolume(test.marker); len(got) != test.want {
			t.Errorf("%s: findings = %v, want %d", name, got, test.want)
		}
	}
}
