//go:build e2e

package browsertest

import (
	"github.com/chromedp/chromedp"
)

// repeatInvitation checks that a double click, a reload and Back create one invitation, whose link is shown once.
func (w *workday) repeatInvitation() {
	b := w.olga
	invite := func(click string) {
		b.navigate("invite", chromedp.Evaluate[chromedp.Void](`{
			const form = document.querySelector("main form[method=post]");
			for (const role of form.elements.roles) role.checked = role.value === "viewer";
			const click = () => form.querySelector("button").click();
			`+click+`
		}`))
	}

	b.follow("Users", "Invite user")
	invite("click(); setTimeout(click, 1);")
	b.requireText("#code=")

	b.navigate("reload", chromedp.Evaluate[chromedp.Void]("location.reload()"))
	b.requireText("already done")
	b.forbidText("#code=")

	b.navigate("go back", chromedp.Evaluate[chromedp.Void]("history.back()"))
	invite("click();")
	b.requireText("already done")

	b.follow("Open the form again")
	invite("click();")
	b.requireText("#code=")
}
