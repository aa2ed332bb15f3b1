package s3

// Request is the shortest request for an operation.
type Request struct {
	Name, Method, Target string
	Copies               bool
}

// Requests returns a request for each operation, on the bucket "b".
func Requests() (all []Request) {
	for _, op := range operations {
		target := map[level]string{onService: "/", onBucket: "/b", onObject: "/b/key"}[op.level]
		if op.selector != "" {
			target += "?" + op.selector + "="
		}
		all = append(all, Request{op.name, op.method, target, op.copies})
	}
	return all
}
