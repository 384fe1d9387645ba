package schemas

import (
	"errors"
	"fmt"
)

// survey walks a JSON record together with its JSON Schema, before the library validates the record. It makes up for two weaknesses
// of the library:
//
//   - The library cannot be interrupted, although nested alternatives can multiply its work without bound. So the survey estimates
//     that work in steps, and the caller avoids a validation that would take too long.
//   - The library gets some keywords wrong. So the survey runs extra checks for them, which call noteSkipped and noteViolation.
type survey struct {
	*bundle             // the schema; bundle.parts has the path, the target of the $ref, and the extra checks of each subschema
	stepsLeft     int   // negative if the limit is exceeded
	skippedErr    error // a keyword was not applied, so the library may accept a record that does not fit
	unreliableErr error // the library may wrongly accept the record, and may also wrongly refuse it
	mismatchErr   error // an extra check has proved that the record does not fit
}

const (
	maxSteps  = 2 << 20 // the limit for one record
	stepBytes = 16      // a step is about the work for one value, or for this many bytes of text
)

var errSteps = errors.New("the comparison would take too long, or the schema refers to itself without end")

// spend uses up steps, and reports whether the limit still holds.
func (s *survey) spend(steps int) bool {
	s.stepsLeft = max(s.stepsLeft-steps, -1)
	return s.stepsLeft >= 0
}

// mismatchEffect says what it means for the whole record if a value does not fit a subschema. It depends on the keywords between
// the root and that subschema. The constants go from certain to uncertain, and the most uncertain keyword on the way decides. For
// example, an "anyOf" inside a "not" has the effect mismatchMayHelp.
type mismatchEffect int

const (
	// mismatchFatal means that the record does not fit either.
	mismatchFatal mismatchEffect = iota
	// mismatchMayPass means that the record may still fit. Another alternative of "anyOf" may match. And the survey does not work
	// out whether "then", "else" or an "unevaluated" keyword applies to the value at all.
	mismatchMayPass
	// mismatchMayHelp means that the mismatch may even be what makes the record fit. That is so below "not", "if" and "oneOf", and
	// below "contains", because "maxContains" can limit the matching items.
	mismatchMayHelp
)

// noteSkipped records that a value could not be checked against a keyword, so that the library accepts it although it may not fit.
// Below a keyword such as "not", that can also make the library refuse a record that fits.
func (s *survey) noteSkipped(effect mismatchEffect, why error) {
	s.skippedErr = why
	if effect == mismatchMayHelp {
		s.unreliableErr = why
	}
}

// noteViolation records that a value violates a keyword, although the library will accept it. With the effect mismatchFatal, the record
// then certainly differs from the schema. With any other effect, the result for the record is unknown.
func (s *survey) noteViolation(p *part, effect mismatchEffect, how error) {
	const errorSteps = 16 // for building the error
	s.spend(errorSteps)
	if effect != mismatchFatal {
		s.noteSkipped(effect, fmt.Errorf("an alternative or a condition cannot be decided: %w", how))
	} else if s.mismatchErr == nil {
		s.mismatchErr = misfitAt(p.path, how.Error())
	}
}
