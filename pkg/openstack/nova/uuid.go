package nova

import "uuid"

// IsUUID reports whether text is a UUID as Nova writes it: in lower case, with hyphens, and nothing else.
func IsUUID(text string) bool {
	id, err := uuid.Parse(text)
	return err == nil && id.String() == text
}
