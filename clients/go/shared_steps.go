package tsq

// Lets simultaneous calls share a step that each needs first, such as a declaration.

import "context"

// A stepName tells the steps at one node apart.
type stepName struct {
	owner any // a queue or a topic, or nil for the node itself
	what  string
}

type sharedStep struct {
	ended      chan struct{}
	hasOutcome bool // false if it has ended for a reason of its own caller
	err        error
}

// shareStep calls take, or waits within ctx for the outcome of the same step of another call.
// If the context of that call ends first, one of the waiting calls takes the step.
func (n *node) shareStep(ctx context.Context, name stepName, take func() error) error {
	own := &sharedStep{ended: make(chan struct{})}
	for {
		value, isUnderWay := n.steps.LoadOrStore(name, own)
		if !isUnderWay {
			break
		}
		step := value.(*sharedStep)
		select {
		case <-step.ended:
			if step.hasOutcome {
				return copyOfError(step.err)
			}
		case <-ctx.Done():
			return &Error{Code: CodeTimeout, Detail: n.url + ": no response to the " + name.what, temporary: true}
		}
	}
	defer close(own.ended)
	defer n.steps.Delete(name)
	err := take()
	own.hasOutcome, own.err = err == nil || ctx.Err() == nil, copyOfError(err)
	return err
}

// copyOfError is needed because each call may add to its error.
func copyOfError(err error) error {
	if e, ok := err.(*Error); ok {
		copied := *e
		return &copied
	}
	return err
}
