package nodes

// Backlog is the progress of one type of background work. It is part of the cluster protocol.
type Backlog struct {
	Type    string `json:"type"`    // destruction, rotation or re-encryption
	Pending int    `json:"pending"` // items that are due, including the delayed ones
	Delayed int    `json:"delayed"` // items that wait for a retry after a failure
	Done    int    `json:"done"`    // items that this leader has completed since the backlog was last empty
	// Waiting counts the items that are due but are held back to prevent a loss, and Reason says why.
	Waiting int    `json:"waiting,omitempty"`
	Reason  string `json:"reason,omitempty"`
}

// LeaderBacklog returns the backlog that the leader reported.
func LeaderBacklog(facts []NodeInfo, leader string) []Backlog {
	for i := range facts {
		if facts[i].ID == leader || leader == "" && len(facts) == 1 {
			return facts[i].Backlog
		}
	}
	return nil
}
