package keys

// NextNumber returns the number of the next version of a key or secret, given the number of its newest version and the
// highest reserved number.
//
// A recovery reserves a block of numbers in every key and secret, because the lost writes may have used them. A number
// then never names two values, even if a backup with the lost versions is restored later.
func NextNumber(newest, reserved uint32) uint32 { return max(newest, reserved) + 1 }

// NextVersion returns the number of the key's next version.
func (o *NamedKey) NextVersion() uint32 { return NextNumber(o.Versions, o.Reserved) }
