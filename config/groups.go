package config

// givenGroupProperties returns those broker properties in the table groupProperties that the operator has set, or nil. The
// result takes the values from v, which has them parsed and in canonical form.
func givenGroupProperties(v values, given map[string]string) (own map[string]string) {
	for i := range groupProperties {
		name := groupProperties[i].name
		if _, ok := given[name]; ok {
			if own == nil {
				own = map[string]string{}
			}
			own[name] = v[name]
		}
	}
	return own
}
