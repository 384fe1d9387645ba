package config

import "fmt"

// wrongValue returns the error of a wrong value in the properties file or in an --override. It names the property, the value and
// what is accepted. The argument accepted completes the sentence "it takes ...".
func wrongValue(property, value, accepted string) error {
	return fmt.Errorf("%s: %q is not accepted here; it takes %s", property, value, accepted)
}

// inKafkasWords is an error about settings with a second text: the one that Kafka has for the same mistake.
// Error returns our own text. A client that changes settings gets Kafka's.
type inKafkasWords struct {
	error
	text string
}

func (e *inKafkasWords) Unwrap() error { return e.error }

// withKafkasWords adds Kafka's text to err. Use it for the rules whose texts Kafka's clients and
// their users know.
func withKafkasWords(err error, format string, args ...any) error {
	return &inKafkasWords{err, fmt.Sprintf(format, args...)}
}

// missingColon is wrongValue for an item of a list that lacks its colon. Kafka's text for that passes on the message of a Java
// exception, which has the item's length.
func missingColon(property, item, accepted string) error {
	return withKafkasWords(wrongValue(property, item, accepted),
		"Error parsing configuration property '%s': begin 0, end -1, length %d", property, len(item))
}

// notSupported returns the error of a property that is not supported and that would be dangerous to
// ignore. instead tells the user what is supported, or what to do.
func notSupported(property, value, instead string) error {
	return fmt.Errorf("%s: %q is not supported yet, and ignoring it would be unsafe; %s", property, value, instead)
}
