package bot

import "runtime"

// GrowStack gives a new goroutine the stack that an answer needs, while there is little to copy. Otherwise Go doubles
// and copies it several times during each answer.
//
//go:noinline
func GrowStack() {
	var frame [24 << 10]byte
	runtime.KeepAlive(&frame)
}
