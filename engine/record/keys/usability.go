package keys

// Usability says whether requests can use a key version, and why not. It does not consider the caller's grants or
// policies. The zero value allows no use.
type Usability struct {
	Protect, Process bool
	// Obstacle is the cause of the widest restriction, or empty if there is none.
	Obstacle Obstacle
}

// Obstacle is a cause that restricts the use of a key version. The values are part of the API.
type Obstacle string

// Obstacles to any use. ByFIPSMode can also restrict only the protection of new data.
const (
	ByDestruction        Obstacle = "destroyed"
	ByPendingDestruction Obstacle = "pending-destruction"
	ByPreActivation      Obstacle = "pre-activation"
	BySuspension         Obstacle = "suspended"
	ByCompromise         Obstacle = "compromised"
	ByDisabledContext    Obstacle = "context-disabled"
	ByDisabledKey        Obstacle = "key-disabled"
	ByMinimum            Obstacle = "below-minimum"
	ByFIPSMode           Obstacle = "fips-mode"
)

// Obstacles to protecting new data.
const (
	ByDeactivation      Obstacle = "deactivated"
	ByReplacement       Obstacle = "replaced"
	ByWithdrawal        Obstacle = "withdrawn"
	ByStoppedKey        Obstacle = "current-version-stopped"
	ByEncryptionMinimum Obstacle = "below-encryption-minimum"
	ByForbiddenFormat   Obstacle = "format-forbidden"
)

// ObstacleReasons explains each obstacle.
var ObstacleReasons = map[Obstacle]string{
	ByDestruction:        "destroyed",
	ByPendingDestruction: "scheduled for destruction",
	ByPreActivation:      "not activated yet",
	BySuspension:         "suspended",
	ByCompromise:         "compromised; only grants that allow compromised versions can decrypt or verify",
	ByDisabledContext:    "the context is disabled",
	ByDisabledKey:        "the key is disabled",
	ByMinimum:            "below the minimum version",
	ByFIPSMode:           "blocked by this node's FIPS mode",
	ByDeactivation:       "deactivated",
	ByReplacement:        "replaced by a newer version",
	ByWithdrawal:         "withdrawn",
	ByStoppedKey:         "the key's current version is out of service",
	ByEncryptionMinimum:  "below the minimum version for encryption",
	ByForbiddenFormat:    "the tenant forbids the transit format",
}
