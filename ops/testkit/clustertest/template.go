package clustertest

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/url"
	"os"
	"path/filepath"
	"sync"
	"syscall"

	"github.com/dbbot/dbbot/ops/pg/privateserver"
)

// templateClusters are clusters that initdb created and that never run, by the folder of their programs. All test servers are copies of
// them.
var templateClusters struct {
	sync.Mutex
	of  map[string]*privateserver.Cluster
	own []*privateserver.Cluster // Run removes these
}

func findOrCreateTemplate(b privateserver.Binaries) (*privateserver.Cluster, error) {
	templateClusters.Lock()
	defer templateClusters.Unlock()
	if template := templateClusters.of[b.Dir]; template != nil {
		return template, nil
	}
	template, err := findOrCreateSharedTemplate(b)
	if err != nil {
		return nil, err
	}
	if template == nil {
		template, err = privateserver.CreateTemporary(context.Background(), privateserver.Options{Binaries: b})
		if err != nil {
			return nil, err
		}
		templateClusters.own = append(templateClusters.own, template)
	}
	if templateClusters.of == nil {
		templateClusters.of = map[string]*privateserver.Cluster{}
	}
	templateClusters.of[b.Dir] = template
	return template, nil
}

// sharedTemplatesFolder is where several test processes share templates, because initdb takes a second. Whoever sets
// the variable removes the folder. Its name changes with every run, and affects no result. So it is read before the
// tests start, when the test cache does not record variables yet.
var sharedTemplatesFolder = os.Getenv("DBBOT_TEST_BLANKS")

// sharedTemplate is the description next to a shared template.
type sharedTemplate struct {
	Binaries privateserver.Binaries
	Password string
}

// findOrCreateSharedTemplate returns the template in the shared folder, and creates it if necessary. It returns nil if there is no shared
// folder.
func findOrCreateSharedTemplate(b privateserver.Binaries) (*privateserver.Cluster, error) {
	if sharedTemplatesFolder == "" {
		return nil, nil
	}
	path := filepath.Join(sharedTemplatesFolder, url.PathEscape(cmp.Or(b.Dir, "newest")))
	lock, err := os.OpenFile(path+".lock", os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	defer lock.Close()
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return nil, err
	}
	var description sharedTemplate
	text, err := os.ReadFile(path + ".json")
	if errors.Is(err, os.ErrNotExist) {
		created, err := privateserver.CreateTemporary(context.Background(), privateserver.Options{Binaries: b})
		if err != nil {
			return nil, err
		}
		u, err := url.Parse(created.URL(""))
		if err != nil {
			return nil, err
		}
		description.Binaries = created.Binaries
		description.Password, _ = u.User.Password()
		text, err = json.Marshal(description)
		if err == nil {
			err = errors.Join(os.Rename(created.Dir, path), os.WriteFile(path+".json", text, 0o600))
		}
		if err != nil {
			return nil, errors.Join(err, created.StopAndRemoveIfTemporary())
		}
	} else if err = errors.Join(err, json.Unmarshal(text, &description)); err != nil {
		return nil, err
	}
	return privateserver.ExistingTemplate(description.Binaries, path, description.Password), nil
}
