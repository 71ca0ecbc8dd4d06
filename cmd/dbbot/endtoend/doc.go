// Package endtoend has only tests. They run the whole bot against real servers and the local Slack. Read
// conversation_test.go first.
package endtoend
