/** The script that a host runs for each hook. It is a shell script, because Node would take longer to start than the agent takes to answer. */
export const hookScript: string = `#!/bin/sh
# Written by \`quorate setup\`. Passes a hook's event to the project's agent, and prints the answer.
# Without an agent it prints nothing, and the edit passes.
# $1: the kind of session; $2: the host's process; $3: "tell" or "refuse" the same file in another worktree.
url="http://localhost/v1/hooks/$1?worktrees=$3"
[ "$CLAUDE_PID" = "$2" ] && url="$url&pid=$2"
event=$(cat)
unset CDPATH

# Lets the tool call pass, and tells the user why. $1 goes into JSON as it is.
unchecked() {
  echo "{\\"systemMessage\\":\\"Quorate did not check this: $1\\"}"
  exit 0
}

ask() {
  [ -d "$1" ] || return
  for agent in "$1" "$1"/*/; do
    # From within the folder, because the path of a socket must be short.
    cd "$agent" 2>/dev/null || continue
    [ -S agent.sock ] || continue
    # Send the event only when the agent asks for it. One that hangs would handle it later, when it is out of date.
    printf %s "$event" | curl -q -sf --noproxy '*' --max-time 8 --unix-socket agent.sock \\
      -H 'Expect: 100-continue' --expect100-timeout 9 \\
      -H 'Content-Type: application/json' --data-binary @- "$url"
    case $? in
      0) exit 0 ;;
      7) why="its agent has died, or a sandbox blocks its socket" ;;
      22) why="the tool call has more than 1 MiB, its agent cannot decide, or @local may not write" ;;
      127) why="curl is not installed" ;;
      *) why="its agent gave no answer" ;;
    esac
  done
  [ -n "$why" ] && unchecked "$why. Try: quorate doctor"
  exit 0
}

# Prints the main worktree of a linked one, as Quorate's commands find it. Fails for a submodule, which has no commondir.
main_of() {
  cd "$1" && cd "$(sed -n 's/^gitdir: //p' .git | tr -d '\\r')" && common=$(cat commondir) && cd "$common" || return
  named=$(sed -n 's/^[[:space:]]*worktree = //p' config)
  case \${PWD##*/} in .*) named=\${named:-..} ;; esac
  cd "\${named:-.}" && pwd
}

case $QUORATE_DATA in *://*)
  unchecked "hooks need an agent with a data folder on this machine, and QUORATE_DATA names a database." ;;
esac
why=
if [ -n "$QUORATE_DATA" ]; then
  ask "$(cd "$QUORATE_DATA" 2>/dev/null && pwd)"
  unchecked "QUORATE_DATA names no folder from here. Give it an absolute path."
fi
start=$(pwd -P)
folder=$start
while [ -n "$folder" ]; do
  ask "$folder/.quorate"
  if [ -f "$folder/.git" ] && same=$(main_of "$folder" 2>/dev/null); then
    # A linked worktree uses the agent that the same place in the main one would use.
    same=$same\${start#"$folder"}
    while [ -n "$same" ]; do
      ask "$same/.quorate"
      same=\${same%/*}
    done
  fi
  folder=\${folder%/*}
done
exit 0
`;
