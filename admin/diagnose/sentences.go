package diagnose

// Sentences returns problems as warnings about a change. Each says what is wrong, and what to do.
func Sentences(problems []Problem) (sentences []string) {
	for _, p := range problems {
		sentences = append(sentences, p.What+" "+p.Do)
	}
	return sentences
}
