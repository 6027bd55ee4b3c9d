package tsq

// The refusal of jobs and events whose ids belong to other content.

import (
	"fmt"
	"strconv"
	"strings"
)

const (
	skipHeader = "##skip_if_taken"
	// shownIDs is how many refused ids an error's text has.
	shownIDs = 10
)

var adviceForTakenID = map[string]string{
	"job": "give the job another ID, or set SkipIfTaken to skip it, Replace to replace the earlier job, " +
		"or ReuseID to use an ID again once its job has ended",
	"event": "give each event its own ID, or set SkipIfTaken to skip this one; only the jobs of a Queue can Replace another or set ReuseID",
}

// A batchResult is what nsqd has done with one message of /pub/batch.
type batchResult struct {
	Duplicate bool `json:"duplicate"`
	Taken     bool `json:"taken"`
}

// resultOfPub reads the response to /pub with answer=id. A taken id is a result, and not an error.
func resultOfPub(reply []byte, err error) (batchResult, error) {
	if hasCode(err, CodeIDTaken) {
		return batchResult{Taken: true}, nil
	}
	return batchResult{Duplicate: string(reply) == "OK"}, err
}

// orTakenIDs returns err, or else the error for those messages of a call that nsqd has refused, if any.
func orTakenIDs(err error, noun string, all ...*outgoing) error {
	var ids, indexes []string
	count := 0
	for i, m := range all {
		if m.status != StatusTaken {
			continue
		}
		if count++; count <= shownIDs {
			ids, indexes = append(ids, strconv.Quote(m.id)), append(indexes, strconv.Itoa(i))
		}
	}
	if err != nil || count == 0 {
		return err
	}
	subject, places := "the ID "+ids[0]+" is", strings.Join(indexes, ", ")
	if count > shownIDs {
		subject, places = fmt.Sprintf("the IDs %s and %d more are", strings.Join(ids, ", "), count-shownIDs), places+", …"
	} else if count > 1 {
		subject = "the IDs " + strings.Join(ids, ", ") + " are"
	}
	detail := fmt.Sprintf("%s taken by another %s with different content", subject, noun)
	if len(all) > 1 {
		detail += fmt.Sprintf(" (at index %s; no other %s of the call was refused)", places, noun)
	}
	return &Error{Code: CodeIDTaken, Detail: detail + "; " + adviceForTakenID[noun]}
}
