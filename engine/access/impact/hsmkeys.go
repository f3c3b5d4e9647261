package impact

import (
	"cmp"

	"cryptoserve/engine/record/keys"
)

// hsmOnlyEffects describes what destroying the given versions does to those whose keys exist only in an HSM.
func hsmOnlyEffects(versions ...*keys.Version) (list []Effect) {
	if n := keys.CountResident(versions); n > 0 {
		list = append(list, effect("Every node deletes %s from its HSM; a node that is down does so after it starts. "+
			"Copies made with the HSM vendor's tools are not deleted.", plural(n, "resident key", "resident keys")))
	}
	adopted := 0
	for _, v := range versions {
		if v.Adopted() {
			adopted++
		}
	}
	if adopted > 0 {
		list = append(list, effect("The appliance stops using %s but never deletes an adopted key. Data under such a "+
			"key stays recoverable until you delete the key with the HSM vendor's tools.",
			plural(adopted, "adopted key", "adopted keys")))
	}
	return list
}

func planDeleteOrphan(_ *Facts, label string) (*Plan, error) {
	return newPlan(cmp.Or(label, "the orphan"),
		effect("Every node permanently deletes the object from its HSM. Backups do not contain it."),
		effect("If the object belongs to another cluster, or to a backup that you have yet to restore, that key is lost."),
	), nil
}
