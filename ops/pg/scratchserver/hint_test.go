package scratchserver

import (
	"strings"
	"testing"
)

func TestInstallHintNamesPackageOfTheSystem(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		goos     string
		obstacle Obstacle
		want     string
	}{
		{"linux", Obstacle{Major: 16, IsServerMissing: true}, "Ubuntu, the package is postgresql-16,"},
		{"linux", Obstacle{MissingLocale: "en_US.utf8"}, "locales-all"},
		{"linux", Obstacle{MissingExtension: "timescaledb"}, ""},
		{"darwin", Obstacle{Major: 16, IsServerMissing: true}, "Homebrew, the package is postgresql@16."},
		{"darwin", Obstacle{Major: 17, MissingExtension: "vector"}, "Homebrew, the package is pgvector."},
		{"darwin", Obstacle{Major: 19, MissingExtension: "vector"}, "brew info pgvector does not list postgresql@19"},
		{"darwin", Obstacle{Major: 16, MissingExtension: "vector"}, "Homebrew's pgvector is not for PostgreSQL 16."},
		{"darwin", Obstacle{Major: 15, MissingExtension: "postgis"}, "Homebrew's postgis is not for PostgreSQL 15."},
		{"darwin", Obstacle{Major: 18, MissingExtension: "postgis"}, "Homebrew, the package is postgis."},
		{"darwin", Obstacle{Major: 16, MissingExtension: "timescaledb"}, ""},
		{"darwin", Obstacle{MissingLocale: "en_US.utf8"}, ""},
	} {
		got := tt.obstacle.formatInstallHint(tt.goos)
		if !strings.Contains(got, tt.want) || tt.want == "" && got != "" {
			t.Errorf("%s, %+v: hint = %q, want %q", tt.goos, tt.obstacle, got, tt.want)
		}
	}
}
