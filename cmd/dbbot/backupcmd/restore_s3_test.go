package backupcmd

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/dbbot/dbbot/cmd/dbbot/programtest"
	"github.com/dbbot/dbbot/ops/testkit"
	"github.com/dbbot/dbbot/ops/testkit/storetest"
)

// The same works with a store in S3 whose credentials are in the environment.
func TestBackupAndRestoreWorkWithS3Store(t *testing.T) {
	testkit.SkipIfShort(t)
	g := storetest.StartS3Gateway(t)
	_, url := g.CreateBucket(t)
	d := newBareMachine(t)
	d.store = url
	d.vars["AWS_ACCESS_KEY_ID"] = storetest.AccessKey
	d.vars["AWS_SECRET_ACCESS_KEY"] = storetest.SecretKey
	out, _ := d.expectExit(0, "backup", "now", "--store", d.store, "-d", "orders", "--encrypt-to", d.recipient)
	d.expectContains(out, "was taken: 1 table", "is unchanged (level checksum)", "It is in s3://backups-1/of/shop")
	out, _ = d.expectExit(0, "backup", "show", "--store", d.store)
	d.expectContains(out, "s3://backups-1/of/shop?endpoint=http://"+g.Host, "orders/orders-20")
	out, _ = d.expectExit(0, "restore", "latest", "into", d.live+"_s3", "--store", d.store, "-i", d.key)
	d.expectContains(out, d.live+"_s3 is restored from")
	d.vars["AWS_SECRET_ACCESS_KEY"] = "hunter2-but-another"
	_, errs := d.expectExit(2, "backup", "list", "--store", d.store)
	d.expectContains(errs, "does not accept the secret key")
	if strings.Contains(errs, "hunter2") {
		t.Errorf("the error contains the secret key: %s", errs)
	}
}

// A read-only store still allows restores. dbbot says that it cannot store the result of a verification there.
func TestReadOnlyStoreAllowsRestoreButNoBackup(t *testing.T) {
	g := storetest.StartS3Gateway(t)
	name, url := g.CreateBucket(t)
	d := newBareMachine(t)
	d.store = url
	d.vars["AWS_ACCESS_KEY_ID"] = storetest.AccessKey
	d.vars["AWS_SECRET_ACCESS_KEY"] = storetest.SecretKey
	d.expectExit(0, "backup", "now", "--store", d.store, "-d", "orders")
	g.CreateUser(t, "reader", "hunter2-reader")
	if err := g.RootClient.SetBucketPolicy(t.Context(), name, `{"Version": "2012-10-17", "Statement": [
		{"Effect": "Allow", "Principal": {"AWS": ["reader"]}, "Action": "s3:ListBucket", "Resource": "arn:aws:s3:::`+name+`"},
		{"Effect": "Allow", "Principal": {"AWS": ["reader"]}, "Action": "s3:GetObject", "Resource": "arn:aws:s3:::`+name+`/*"}]}`); err != nil {
		t.Fatal(err)
	}
	d.vars["AWS_ACCESS_KEY_ID"] = "reader"
	d.vars["AWS_SECRET_ACCESS_KEY"] = "hunter2-reader"
	out, errs := d.expectExit(0, "verify", "--store", d.store, "--how", "read")
	d.expectContains(out, "was read completely and is intact (level read)", "could not mark the backup as in use")
	d.expectContains(errs, "the result of the verification could not be stored")
	out, _ = d.expectExit(0, "restore", "latest", "into", d.live+"_read", "--store", d.store)
	d.expectContains(out, d.live+"_read is restored from")
	_, errs = d.expectExit(1, "backup", "now", "--store", d.store, "-d", "orders")
	d.expectContains(errs, "s3:PutObject")
}

// With a configuration file, no flags are necessary.
func TestBackupCommandsTakeSettingsFromConfigurationFile(t *testing.T) {
	testkit.SkipIfShort(t)
	t.Parallel()
	d := newBareMachine(t)
	cfg := filepath.Join(t.TempDir(), "dbbot.yml")
	programtest.WriteFile(t, cfg, `databases:
  - {name: orders, environment: staging, url: "`+d.url+`", backup: {store: "`+d.store+`", encrypt_to: [`+d.recipient+`], identity: "${KEY}"}}
  - {name: users, environment: staging, url: "`+d.url+`"}
`)
	d.vars = map[string]string{"KEY_FILE": d.key}
	out, _ := d.expectExit(0, "backup", "now", "-c", cfg, "--json")
	d.expectContains(out, `"Environment":"staging"`, `"How":"read"`)
	d.expectExit(0, "verify", "-c", cfg)
	out, _ = d.expectExit(0, "backup", "list", "-c", cfg, "-d", "orders")
	d.expectContains(out, "by restoring it")
	_, errs := d.expectExit(2, "backup", "list", "-c", cfg, "-d", "users")
	d.expectContains(errs, "Which database do you mean?", "one of: orders")
}
