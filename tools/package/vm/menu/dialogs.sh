# shellcheck shell=bash
# The menu's dialogs, which fit 80 by 24 characters. Each fails if the user cancels it.
width=76

# dialog TITLE ARGUMENT...: draws on the terminal and prints the answer.
dialog() { whiptail --backtitle 'CryptoServe Appliance' --output-fd 3 --title "$@" 3>&1 >/dev/tty; }

# tell TITLE TEXT
tell() { dialog "$1" --msgbox -- "$2" 14 $width; }

# confirm TITLE TEXT
confirm() { dialog "$1" --yes-button Apply --no-button Cancel --yesno -- "$2" 16 $width; }

# choose TITLE TEXT DEFAULT [TAG DESCRIPTION]...
choose() { dialog "$1" --default-item "$3" --menu -- "$2" 16 $width 6 "${@:4}"; }

# ask inputbox|passwordbox TITLE TEXT DEFAULT CHECK...: repeats a question until the check accepts the answer.
#
# A rejected answer stays in the field, unless it is a password.
ask() {
	local box=$1 title=$2 text=$3 default=$4 check=("${@:5}") answer problem
	local height=$((7 + $(printf '%b\n' "$text" | fold -sw $((width - 6)) | wc -l)))

	while answer=$(dialog "$title" "--$box" -- "$text" $height $width "$default"); do
		[[ $box == passwordbox ]] || read -r answer <<<"$answer" # trims spaces

		if problem=$("${check[@]}" "$answer"); then
			printf '%s' "$answer"
			return 0
		fi

		if [[ $box == inputbox ]]; then
			default=$answer
			problem="You entered: ${answer:0:120}\n\n$problem"
		fi
		tell 'Invalid input' "$problem\n\nNothing was changed."
	done
	return 1
}

# save MESSAGE COMMAND...: makes a change and shows the result, unless the change has locked the menu.
save() {
	local output

	dialog Applying --infobox 'Please wait.' 7 $width
	if ! output=$(change "${@:2}" 2>&1); then
		dialog 'Not saved' --msgbox -- "$(fold -sw $((width - 6)) <<<"$output" | tail -n 12)" 19 $width
	elif may_change; then
		tell Saved "$1"
	fi
}
