package task

// Signal wakes the goroutine that receives from ch, which must have a capacity of one. It never
// blocks: signals that are not received yet count as one.
func Signal(ch chan struct{}) {
	select {
	case ch <- struct{}{}:
	default:
	}
}
