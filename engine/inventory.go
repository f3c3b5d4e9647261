package engine

import (
	"context"

	"cryptoserve/engine/access/rbac"
	"cryptoserve/engine/inventory"
	"cryptoserve/engine/record/entity"
	"cryptoserve/engine/record/keys"
	"cryptoserve/engine/usecase"
)

// Inventory lists the keys that the user may see: those of the user's tenant, and for an operator or auditor the
// appliance's own.
func (e *Engine) Inventory(_ context.Context, c *usecase.Call, part usecase.Range) (usecase.List[inventory.Key], error) {
	r := c.Begin(rbac.ReadInventory)
	user, err := e.base.AuthorizeUser(c, rbac.ReadInventory)
	if err == nil && !inventory.ValidCursor(part.After) {
		err = usecase.ErrCursor
	}
	var lists []usecase.List[inventory.Key]
	if err == nil {
		lists = e.inventoryFor(user, part.After)
	}
	if err := e.base.Finish(c, &r, err); err != nil {
		return nil, err
	}
	return func(yield func(string, inventory.Key) bool) {
		for _, list := range lists {
			for cursor, k := range list {
				if !yield(cursor, k) {
					return
				}
			}
		}
	}, nil
}

func (e *Engine) inventoryFor(user *entity.User, after string) (lists []usecase.List[inventory.Key]) {
	view := e.store.View()
	if rbac.UserMay(user.Roles, rbac.ListVersions) {
		lists = append(lists, e.tenantInventory(view, user.Tenant).Keys(after))
	}
	if rbac.UserMay(user.Roles, rbac.ReadMasterKeys) {
		lists = append(lists, inventory.Appliance(view, e.NodeID(), !e.resident.keepsKeys, after))
	}
	return lists
}

func (e *Engine) tenantInventory(view usecase.View, id string) inventory.Tenant {
	tenant := view.Tenant(id)
	return inventory.Tenant{
		TenantView: tenant, UsageOf: func(key string) keys.Usage { return e.usage(tenant, key) }, Now: e.now().UnixMilli(),
	}
}
