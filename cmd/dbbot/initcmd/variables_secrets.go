package initcmd

import (
	"context"

	"github.com/dbbot/dbbot/cmd/dbbot/config"
	"github.com/dbbot/dbbot/ops"
	"github.com/dbbot/dbbot/ops/text/hostvar"
)

// applySecret keeps the stored copy up to date, because init prefers it to the environment. missingSetting is the path
// of a setting that is to refer to the variable, or empty.
func (v *variablesRun) applySecret(name, missingSetting string) {
	value := v.read(name)
	stored := v.readStoredSecrets()[name]
	if value == "" && stored != "" && v.wasSecretSet(name) {
		v.addProblem(name+" is not set, and its stored copy holds",
			"Set it again, or delete it in the folder "+config.CredentialsDir+".", "")
		return
	}

	v.runIfChanged(name, secretScope, func() (err error) {
		switch {
		case stored != "" && stored != value:
			err = v.writeConfig(v.configText, map[string]string{name: value})
		case missingSetting != "" && value != "":
			err = v.writeSettings("${"+name+":-}", missingSetting) // dbbot also starts after the variable is removed
		case !v.hasRecord:
			return nil
		}
		if err == nil {
			v.addChange(name, "changed")
		}
		return err
	})
}

// secretScope marks the checksums of secrets in the record.
const secretScope = "token"

func (v *variablesRun) wasSecretSet(name string) bool {
	return len(v.record.Values[name+" "+secretScope]) > 0
}

// applySecretSetting is for a feature that consists of one secret address.
func (v *variablesRun) applySecretSetting(name, path string, readSetting func() ops.Secret) {
	if readSetting() != "" {
		path = ""
	}
	v.applySecret(name, path)

	if address := v.read(name); address != "" && address != readSetting().Reveal() {
		v.reportThatFileHolds(name)
	}
}

func (v *variablesRun) applyRedis(context.Context) {
	v.applySecretSetting(hostvar.RedisURL, "redis.url", func() ops.Secret { return v.cfg.Redis.URL })
}

func (v *variablesRun) applyHeartbeat(context.Context) {
	isRemoved := v.wasSecretSet(hostvar.HeartbeatURL) && v.read(hostvar.HeartbeatURL) == ""
	if isRemoved && v.cfg.HeartbeatURL == "" {
		v.addProblem(hostvar.HeartbeatURL+" is not set, so dbbot no longer calls its monitor",
			"If that is a mistake, set it again.", "")
	}
	v.applySecretSetting(hostvar.HeartbeatURL, "heartbeat_url", func() ops.Secret { return v.cfg.HeartbeatURL })
}
