package novasim

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
)

// DefaultProject is the name of the project of an instance whose Batch names none.
const DefaultProject = "tenant"

// ProjectID returns the ID of the project with a name.
func ProjectID(name string) string {
	if name == DefaultProject {
		return "9a1c3de0b7f24b63a2f6c1d84e5b7a22"
	}
	sum := sha256.Sum256([]byte(name))
	return hex.EncodeToString(sum[:16])
}

// Projects returns the sorted names of DefaultProject, and of the projects that have had an instance.
func (c *Cloud) Projects() []string {
	defer c.look()()
	names := append(each(c.instances, func(i *instance) string { return i.project }), DefaultProject)
	slices.Sort(names)
	return slices.Compact(names)
}
