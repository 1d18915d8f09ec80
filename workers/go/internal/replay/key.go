package replay

import (
	"iter"
	"regexp"
	"strconv"
	"strings"
	"unicode"
)

const (
	maxIDLength  = 64
	idHashLength = 8
)

// StepID converts a name to snake case: sendEmail and send-email become send_email. Histories record the result, so
// it must never change.
func StepID(name string) string {
	var id []byte
	letters, isASCII := []rune(name), true
	is := func(i int, low, high rune) bool {
		return i >= 0 && i < len(letters) && low <= letters[i] && letters[i] <= high
	}
	for i, letter := range letters {
		switch {
		case is(i, 'A', 'Z'):
			if is(i-1, 'a', 'z') || is(i-1, '0', '9') || is(i-1, 'A', 'Z') && is(i+1, 'a', 'z') {
				id = append(id, '_')
			}
			id = append(id, byte(unicode.ToLower(letter)))
		case i == 0 && is(i, '0', '9'):
			id = append(id, '_', byte(letter))
		case is(i, 'a', 'z') || is(i, '0', '9'):
			id = append(id, byte(letter))
		default:
			id, isASCII = append(id, '_'), isASCII && letter <= unicode.MaxASCII
		}
	}
	if len(id) <= maxIDLength && isASCII {
		return string(id)
	}
	return string(id[:min(len(id), maxIDLength-idHashLength-1)]) + "_" + Hash(name)[:idHashLength]
}

// ParentOf returns the scope of a step, or the repeat of an iteration.
func ParentOf(key string) string { return key[:max(0, strings.LastIndexAny(key, ".#"))] }

// NameOf returns charge for main.charge@1.
func NameOf(key string) string {
	name, _, _ := strings.Cut(key[strings.LastIndexByte(key, '.')+1:], "@")
	return name
}

// iterationOf returns the number of an iteration, or 0 for any other step.
func iterationOf(key string) int {
	at := strings.LastIndexAny(key, ".#")
	if at < 0 || key[at] != '#' {
		return 0
	}
	number, _ := strconv.Atoi(key[at+1:])
	return number
}

// blocksAround yields the innermost block first.
func blocksAround(key string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for block := ParentOf(key); block != "" && yield(block); {
			block = ParentOf(block)
		}
	}
}

func withoutInstance(key string) string { return key[:max(0, strings.LastIndexByte(key, '@'))] }

// isOwn reports whether an SDK has added the step for itself. Its instance is neither a count nor a hashed key.
func isOwn(key string) bool {
	instance := key[strings.LastIndexByte(key, '@')+1:]
	return instance != "" && instance[0] > '9' && instance[0] != 'k'
}

var instances = regexp.MustCompile(`@\w+(#\d+)?`)

// namePath turns main.poll@1#7.get@2 into main.poll.get.
func namePath(key string) string { return instances.ReplaceAllString(key, "") }
