package initcmd

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/cmd/dbbot/services"
	"github.com/dbbot/dbbot/cmd/dbbot/state"
	"github.com/dbbot/dbbot/cmd/dbbot/terminal"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"
	"github.com/dbbot/dbbot/ops/backup/service"
)

const identityVariable = "DBBOT_AGE_IDENTITY"

func lacksEncryption(d config.Database) bool {
	return d.Backup != nil && d.Backup.Store != "" && len(d.Backup.EncryptTo) == 0
}

// offerEncryption is for a new configuration with an old store, as after the loss of a machine.
func (s *setupRun) offerEncryption(ctx context.Context) error {
	for _, d := range s.filterDatabases(lacksEncryption) {
		keys := s.chooseRecipients(d.Name, s.findEarlierRecipients(ctx, d.Database))
		if len(keys) == 0 {
			continue
		}

		list := "[" + strings.Join(ops.Map(keys, formatValue), ", ") + "]"
		path := s.databasePath(d.Database) + ".backup.encrypt_to"
		if err := s.writeEdit(setSetting(s.configText, path, list)); err != nil {
			return err
		}
		s.prompt.printParagraph("New backups of " + d.Name + " are encrypted.")
	}
	return nil
}

// findEarlierRecipients returns the public keys of the newest encrypted backup. If the database has no backups, it may
// have had another name, so those of dbbot's own tables count. The final check reports a store that cannot be read.
func (s *setupRun) findEarlierRecipients(ctx context.Context, d config.Database) []string {
	if s.lacksCloudKey {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, cloudTrialTimeout)
	defer cancel()
	ownTables := config.Database{Name: state.BackupName, Backup: d.Backup}
	store := service.New(nil, services.BackupDatabase(d), services.BackupDatabase(ownTables))
	defer func() { _ = store.Close() }() // it has only read

	stored, _, err := store.List(ctx, d.Name)
	if err == nil && len(stored) == 0 {
		stored, _, _ = store.List(ctx, ownTables.Name)
	}
	encrypted, _ := ops.Find(stored, func(b backup.Backup) bool { return b.Archive.IsEncrypted })
	return encrypted.Recipients
}

// chooseRecipients returns the keys for new backups, or none. Whoever can write to the store can name any key there.
// So without a person who confirms them, only the keys of the known identity count.
func (s *setupRun) chooseRecipients(database string, earlier []string) []string {
	if len(earlier) == 0 {
		return nil
	}
	if !s.process.IsInteractive {
		return listMatchingKeys(s.readKnownSecret(identityVariable), earlier)
	}

	fmt.Fprintln(s.process.Stderr, "Earlier backups in the store are encrypted to:")
	for _, key := range earlier {
		fmt.Fprintln(s.process.Stderr, "  "+ops.Printable(key, maxShownKeyRunes))
	}
	if !s.prompt.askYesNo("Encrypt new backups of " + database + " in the same way?") {
		return nil
	}

	if !s.isSaved(identityVariable) {
		s.askForIdentity(earlier)
	}
	return earlier
}

// maxShownKeyRunes shortens only post-quantum keys.
const maxShownKeyRunes = 70

// askForIdentity keeps the private key for the next configuration.
func (s *setupRun) askForIdentity(recipients []string) {
	const question = "To verify and restore backups, dbbot stores a copy of the private key.\n" +
		"The path of the key's file (Enter: keep the key offline)"

	s.prompt.askUntilValid(question, func(path string) string {
		content, err := os.ReadFile(unwrapPastedValue(path))
		if err != nil { // the answer may be the key itself, so it is not repeated
			return "That file cannot be read: " + terminal.InnermostErrorMessage(err) + ". Type its full path."
		}

		identity := ops.Secret(strings.TrimSpace(string(content)))
		if len(listMatchingKeys(identity, recipients)) == 0 {
			return "That file has no private key for these backups. Name the file that age-keygen wrote."
		}
		s.keepSecret(identityVariable, identity)
		return ""
	})
}

func listMatchingKeys(identity ops.Secret, recipients []string) []string {
	return ops.Filter(backup.PublicKeys(identity), func(key string) bool { return slices.Contains(recipients, key) })
}
