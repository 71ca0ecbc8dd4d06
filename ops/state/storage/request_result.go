package storage

import (
	"encoding/json"

	"github.com/dbbot/dbbot/ops"
)

// resultVersion increases when a field of ops.RequestResult changes its meaning. A new field needs no new version.
const resultVersion = 1

// storedResult is the JSON in the column dbbot.requests.result.
type storedResult struct {
	Version int `json:"version"`
	ops.RequestResult
}

func newStoredResult(result *ops.RequestResult) *storedResult {
	if result == nil {
		return nil
	}
	return &storedResult{Version: resultVersion, RequestResult: *result}
}

// decodeResult returns nil if there is no result in this version's format, so that the request stays readable.
func decodeResult(data []byte) *ops.RequestResult {
	var stored storedResult
	if err := json.Unmarshal(data, &stored); err != nil || stored.Version != resultVersion {
		return nil
	}
	return &stored.RequestResult
}
