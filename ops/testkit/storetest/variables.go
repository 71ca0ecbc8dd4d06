package storetest

import (
	"os"
	"strings"

	"github.com/dbbot/dbbot/ops"
)

// ReadVariables returns the variables of this process, in which StartS3Gateway and tests set credentials.
func ReadVariables() ops.Variables {
	variables := ops.Variables{}
	for _, assignment := range os.Environ() {
		name, value, _ := strings.Cut(assignment, "=")
		variables[name] = ops.Secret(value)
	}
	return variables
}
