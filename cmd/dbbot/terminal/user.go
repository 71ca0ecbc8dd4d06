package terminal

import (
	"os/user"

	"github.com/dbbot/dbbot/ops"
)

// User returns the person at this terminal, with full rights: whoever can start dbbot already has its passwords.
func User() ops.Person {
	name := "the operator"
	if current, err := user.Current(); err == nil {
		name = current.Username
	}
	return ops.Person{ID: ops.PersonID{Team: "terminal", User: name}, Name: name, AccountKind: ops.FullMember}
}
