package catalogue

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/backup"

	"golang.org/x/sync/errgroup"
)

const (
	maxParallelReads = 16       // a distant store answers many requests as fast as one
	maxManifestBytes = 64 << 20 // a manifest names every table; 100,000 tables need about 20 MB

	// Only the newest backups of a database are cached with their Contents. These are the maximum number of backups and
	// the maximum total size of their manifests.
	maxFullManifests     = 10
	maxFullManifestBytes = 64 << 20
)

// cachedObject is the decoded content of an object. It is valid while the store lists the same object.
type cachedObject struct {
	object        backup.Object
	value         any
	err           error // why the object can never be decoded
	lacksContents bool  // a manifest without its contents
}

// folderContents is the backup in a folder, or the reasons why it cannot be used.
type folderContents struct {
	backup     backup.Backup
	isComplete bool
	faults     []string
}

// readFolders reads the folders that have a manifest in parallel. The results have the order of folders.
func (c *Catalogue) readFolders(ctx context.Context, folders []backupFolder) ([]folderContents, error) {
	contents := make([]folderContents, len(folders))
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(maxParallelReads)
	// Small manifests count as a fixed share of the limit, so that at most maxFullManifests are read in full.
	const minCountedBytes = maxFullManifestBytes / maxFullManifests
	manifestBytes := map[string]int64{}               // by database
	for i, folder := range slices.Backward(folders) { // newest first
		if !folder.hasFile(backup.ManifestFile) {
			continue
		}
		database := folder.id.Database()
		manifestBytes[database] += max(folder.objects[backup.ManifestFile].Size, minCountedBytes)
		folder.omitContents = manifestBytes[database] > maxFullManifestBytes
		group.Go(func() (err error) {
			contents[i], err = c.readFolder(ctx, folder)
			return err
		})
	}
	return contents, group.Wait()
}

// readFolder reads the backup in one folder. It returns an error only if the store fails. Damage is described in
// faults.
func (c *Catalogue) readFolder(ctx context.Context, folder backupFolder) (folderContents, error) {
	manifest, fault, err := readJSON[backup.Manifest](ctx, c, folder, backup.ManifestFile)
	if err != nil {
		return folderContents{}, err
	}
	if fault == "" {
		if manifest == nil { // deleted after the folder was listed
			return folderContents{}, nil
		}
		fault = folder.findDefect(*manifest)
	}
	if fault != "" {
		return folderContents{faults: []string{fmt.Sprintf("%s is not a complete backup: %s.", folder.id, fault)}}, nil
	}
	contents := folderContents{
		backup:     backup.Backup{Manifest: *manifest, StoredAt: folder.objects[backup.ManifestFile].Modified},
		isComplete: true,
	}
	if err := c.readAddedFiles(ctx, folder, &contents); err != nil {
		return folderContents{}, err
	}
	return contents, nil
}

// readAddedFiles reads the verification, the keep reason and the valid leases of a backup.
func (c *Catalogue) readAddedFiles(ctx context.Context, folder backupFolder, contents *folderContents) (err error) {
	b := &contents.backup
	addFault := func(file, fault string) {
		if fault != "" {
			contents.faults = append(contents.faults, fmt.Sprintf("The file %s of %s cannot be read: %s.", ops.PrintableName(file), folder.id, fault))
		}
	}
	var fault string
	b.LastVerification, fault, err = readJSON[backup.Verification](ctx, c, folder, backup.VerificationFile)
	if err != nil {
		return err
	}
	addFault(backup.VerificationFile, fault)

	b.KeepReason, fault, err = readJSON[backup.KeepReason](ctx, c, folder, backup.KeepReasonFile)
	if err != nil {
		return err
	}
	addFault(backup.KeepReasonFile, fault)
	if fault != "" { // somebody wants to keep the backup, even if the reason is unreadable
		b.KeepReason = &backup.KeepReason{Why: "someone kept it, but the reason cannot be read"}
	}

	for file := range folder.objects {
		if !strings.HasPrefix(file, leasePrefix) {
			continue
		}
		lease, fault, err := readJSON[backup.Lease](ctx, c, folder, file)
		if err != nil {
			return err
		}
		addFault(file, fault)
		if lease != nil && lease.Until.After(c.now()) {
			b.Leases = append(b.Leases, *lease)
		}
	}
	return nil
}

// findDefect compares a manifest with the folder's listing, which costs no further request. It describes the first
// difference, or returns nothing.
func (b backupFolder) findDefect(m backup.Manifest) string {
	if m.ID != b.id {
		return "its manifest belongs to " + ops.PrintableName(string(m.ID))
	}
	for _, f := range m.Files() {
		o, exists := b.objects[f.Name]
		if !exists {
			return "its file " + ops.PrintableName(f.Name) + " is missing"
		}
		if o.Size != f.Size {
			return fmt.Sprintf("its file %s has %d bytes and should have %d", ops.PrintableName(f.Name), o.Size, f.Size)
		}
	}
	return ""
}

// readJSON decodes a JSON file of a folder, or returns it from the cache. fault says why the file cannot be decoded. If
// the file does not exist, value is nil and fault is empty.
func readJSON[T any](ctx context.Context, c *Catalogue, folder backupFolder, file string) (value *T, fault string, err error) {
	object, exists := folder.objects[file]
	if !exists {
		return nil, "", nil
	}
	return readObject[T](ctx, c, object, folder.omitContents && file == backup.ManifestFile)
}

// readObject is readJSON for any listed object. omitContents is only for manifests.
func readObject[T any](
	ctx context.Context, c *Catalogue, object backup.Object, omitContents bool,
) (value *T, fault string, err error) {
	c.mu.Lock()
	cached, isCached := c.cache[object.Name]
	c.mu.Unlock()
	isCurrent := isCached && cached.object == object
	if !isCurrent || cached.lacksContents && !omitContents {
		data, err := c.fetchSmallObject(ctx, object)
		if errors.Is(err, backup.ErrMissing) { // deleted after the folder was listed
			return nil, "", nil
		}
		if err != nil {
			return nil, "", err
		}
		cached = cachedObject{object: object, lacksContents: omitContents}
		cached.value, cached.err = decodeFile[T](data, cached.lacksContents)
	}
	manifest, isManifest := cached.value.(*backup.Manifest)
	if isManifest && omitContents && !cached.lacksContents {
		short := *manifest
		short.Contents = backup.Inventory{}
		cached.value = &short
		cached.lacksContents = true
	}
	c.mu.Lock()
	c.cache[object.Name] = cached
	c.mu.Unlock()
	if cached.err != nil {
		return nil, cached.err.Error(), nil
	}
	result := *cached.value.(*T)
	return &result, "", nil
}

// fetchSmallObject reads a small object, up to one byte more than maxManifestBytes.
func (c *Catalogue) fetchSmallObject(ctx context.Context, object backup.Object) ([]byte, error) {
	r, err := c.store.Get(ctx, object.Name)
	if err != nil {
		return nil, err
	}
	defer r.Close()

	data := bytes.NewBuffer(make([]byte, 0, min(max(object.Size, 0), maxManifestBytes)+bytes.MinRead))
	_, err = data.ReadFrom(io.LimitReader(r, maxManifestBytes+1))
	return data.Bytes(), err
}

// manifestWithoutContents decodes a manifest, but only checks the syntax of its list of tables. Decoding that list would
// take most of the time of a listing.
type manifestWithoutContents struct {
	*backup.Manifest
	Contents struct{}
}

// decodeFile decodes the content of an object. It rejects a manifest of a later format by its number, before anybody
// uses its other fields.
func decodeFile[T any](data []byte, omitContents bool) (any, error) {
	if len(data) > maxManifestBytes {
		return nil, fmt.Errorf("it is larger than %d MB", maxManifestBytes>>20)
	}

	value := new(T)
	var target any = value
	manifest, isManifest := target.(*backup.Manifest)
	if isManifest && omitContents {
		target = &manifestWithoutContents{Manifest: manifest}
	}
	err := json.Unmarshal(data, target) // after a field with an unexpected type, Unmarshal still decodes the others

	if isManifest && manifest.Format > backup.NewestManifestFormat {
		return nil, fmt.Errorf("a newer version of dbbot wrote it (format %d, this version reads up to %d)",
			manifest.Format, backup.NewestManifestFormat)
	}
	if err != nil || isManifest && manifest.Format < 1 {
		return nil, errors.New("it is damaged")
	}
	return value, nil
}

// evictMissingObjects removes cached objects whose names begin with prefix and that the store no longer lists.
func (c *Catalogue) evictMissingObjects(prefix string, listed []backup.Object) {
	exists := map[string]bool{}
	for _, o := range listed {
		exists[o.Name] = true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.cache, func(name string, _ cachedObject) bool {
		return strings.HasPrefix(name, prefix) && !exists[name]
	})
}

func (c *Catalogue) writeJSON(ctx context.Context, id backup.ID, file string, value any) error {
	return c.putJSON(ctx, id.FilePath(file), value)
}

func (c *Catalogue) putJSON(ctx context.Context, path string, value any) error {
	text, err := json.MarshalIndent(value, "", "  ")
	if err != nil {
		return err
	}
	_, err = c.store.Put(ctx, path, strings.NewReader(string(text)+"\n"), int64(len(text))+1)
	return err
}

// cleanupTimeout limits writes and deletions that must happen even if the caller's context has ended.
const cleanupTimeout = 30 * time.Second
