package config

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/config/configtest"
	"github.com/dbbot/dbbot/ops/testkit"
)

const fileWithBucket = configtest.SmallFile + "    backup: {store: 's3://bucket'}\n"

func TestCloudSecretsAreFoundLikeAllOthers(t *testing.T) {
	t.Parallel()
	for _, name := range slices.Concat(Amazon.Secrets, Google.Secrets, Azure.Secrets) {
		path := configtest.WriteFile(t, fileWithBucket)
		vars := maps.Clone(configtest.ExampleVariables)
		write := func(folder, file, text string) string {
			testkit.FailOnError(t, os.MkdirAll(folder, 0o700))
			testkit.FailOnError(t, os.WriteFile(filepath.Join(folder, file), []byte(text), 0o600))
			return filepath.Join(folder, file)
		}
		envFile := write(t.TempDir(), ".env", name+"=of-the-application")
		expect := func(want string) {
			t.Helper()
			env, err := Environment(configtest.NewEnvironment(vars)).WithEnvFile(envFile)
			testkit.FailOnError(t, err)
			cfg, err := Load(path, env, Need{})
			testkit.FailOnError(t, err)
			if got := cfg.Databases[0].Backup.StoreVariables.Get(name); got != want {
				t.Errorf("%s = %q, want %q", name, got, want)
			}
		}

		expect("")

		write(filepath.Join(filepath.Dir(path), CredentialsDir), name, "\uFEFF\"of-the-folder\"\r\n")
		expect("of-the-folder")

		vars["CREDENTIALS_DIRECTORY"] = filepath.Dir(write(t.TempDir(), "dbbot_"+name, "of-systemd\n"))
		expect("of-systemd")

		vars[name+"_FILE"] = write(t.TempDir(), "key", "of-a-file\n")
		expect("of-a-file")

		delete(vars, name+"_FILE")
		vars[name] = "of-a-variable"
		expect("of-a-variable")
	}
}

func TestUnreadableCloudSecretIsFaultOnlyIfCloudIsUsed(t *testing.T) {
	t.Parallel()
	missing := filepath.Join(t.TempDir(), "none")
	vars := configtest.WithVariables(configtest.ExampleVariables,
		"AWS_SECRET_ACCESS_KEY_FILE", missing, "AZURE_STORAGE_KEY_FILE", missing)

	for _, text := range []string{
		fileWithBucket,
		configtest.SmallFile + "    provider: rds://eu-central-1/orders\n",
		configtest.SmallFile + "    migrate_url: postgres://app@orders.c1.eu-central-1.rds.amazonaws.com/orders\n",
	} {
		_, err := Load(configtest.WriteFile(t, text), configtest.NewEnvironment(vars), Need{})
		expectOneFault(t, err, "AWS_SECRET_ACCESS_KEY", "cannot be read")
	}
}
