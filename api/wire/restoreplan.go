package wire

import (
	"fmt"
	"slices"
)

// Rehearsal returns the request that previews the restore.
func (r RestoreBackupRequest) Rehearsal() RehearseBackupRequest {
	return RehearseBackupRequest{
		Target: r.Target, Force: r.Force, NewCluster: r.NewCluster, IgnoreProblems: r.IgnoreProblems,
		UseBackupKeys: r.UseBackupKeys, Detail: r.Detail,
	}
}

// PlanPart is a heading and its lines in the text of a restore plan.
type PlanPart struct {
	Title string
	Lines []string
}

// PlanText returns the plan as the CLI and the console show it, the most urgent part first.
func (r *BackupReport) PlanText() []PlanPart {
	p := r.Plan
	if p == nil {
		return nil
	}

	var parts []PlanPart
	if p.Rejection != "" {
		lines := []string{p.Rejection}
		if p.RollsBack {
			lines = append(lines, "The plan below is that of a forced restore.")
		}
		parts = append(parts, PlanPart{"A restore with these options is rejected", lines})
	}
	for _, s := range p.Sections {
		if s.Effect == "changed" {
			parts = append(parts, p.choicesPart())
		}
		parts = append(parts, s.part())
	}
	return slices.DeleteFunc(parts, func(p PlanPart) bool { return len(p.Lines) == 0 })
}

// RecordsChanged returns the number of records that a restore modified or brought back.
func (r *BackupReport) RecordsChanged() int { return r.Replaced + r.AddedFound }

func (p *RestorePlan) choicesPart() PlanPart {
	var lines []string
	for _, c := range p.Choices {
		result := "The cluster's side stays. To use the backup's, run:\n" + c.Command
		if c.UsesBackup {
			result = "You chose the backup's side."
		}
		lines = append(lines, c.Key+": "+c.Text+"\n"+result)
	}
	return countedPart("Keys to choose", p.ChoicesFound, lines)
}

func (s RestoreSection) part() PlanPart {
	var lines []string
	for _, e := range s.Entries {
		lines = append(lines, e.Text)
	}
	if len(lines) > 0 {
		return countedPart(s.Title, s.Count, lines)
	}
	for _, k := range s.Kinds {
		lines = append(lines, fmt.Sprintf("%s: %d", k.Kind, k.Count))
	}
	return PlanPart{fmt.Sprintf("%s (%d)", s.Title, s.Count), lines}
}

func countedPart(title string, count int, lines []string) PlanPart {
	if more := count - len(lines); more > 0 {
		lines = append(slices.Clip(lines), fmt.Sprintf("and %d more", more))
	}
	return PlanPart{fmt.Sprintf("%s (%d)", title, count), lines}
}
