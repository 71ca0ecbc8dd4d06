package requests_test

import (
	"github.com/dbbot/dbbot/commands/requests"
)

type Tools = requests.Tools
