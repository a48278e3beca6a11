/** Prints a shell completion script, generated from the command definitions. */
import { Argument, type Command } from "commander";

import type { CommandContext } from "./context.ts";
import { defaultCommands, newCommand } from "./options.ts";

export function completionCommand(context: CommandContext): Command {
  const command = newCommand("completion", "print a script that completes commands and options", [
    'eval "$(quorate completion bash)"      # in ~/.bashrc',
    'eval "$(quorate completion zsh)"       # in ~/.zshrc',
    "quorate completion fish | source       # in ~/.config/fish/config.fish",
  ]).addArgument(new Argument("<shell>", "your shell").choices(["bash", "zsh", "fish"]));
  return context.act(command, async (shell: "bash" | "zsh" | "fish") => {
    const nodes = nodesOf(command.parent ?? command, ["quorate"]);
    const script = shell === "fish" ? fishScript(nodes) : bashScript(nodes);
    context.result({ shell, script }, [script]);
  });
}

/** A command as it may be typed, with aliases, and the words that may follow it: first commands, then options. */
interface CompletionNode {
  readonly lines: readonly string[];
  readonly next: string;
}

function nodesOf(command: Command, lines: readonly string[]): readonly [CompletionNode, ...CompletionNode[]] {
  const help = command.createHelp();
  const inner = help.visibleCommands(command);
  // `quorate members` is `quorate members list`, so it takes the same options.
  const options = [command, defaultCommands.get(command) ?? command]
    .flatMap((one) => help.visibleOptions(one))
    .flatMap(({ long }) => long ?? []);
  const next = [...new Set([...inner.map((one) => one.name()), ...options])].join(" ");
  const further = inner.flatMap((one) => {
    const names = [one.name(), ...one.aliases()];
    return nodesOf(
      one,
      lines.flatMap((line) => names.map((name) => `${line} ${name}`)),
    );
  });
  return [{ lines, next }, ...further];
}

/** Also works in zsh, through `bashcompinit`. */
function bashScript([program, ...nodes]: readonly [CompletionNode, ...CompletionNode[]]): string {
  const cases = nodes.map(
    ({ lines, next }) =>
      `      ${lines.map((line) => `"${line}"`).join("|")}) line="$line $word" next="${next}" ;;`,
  );
  return `if [ -n "\${ZSH_VERSION-}" ]; then
  autoload -Uz compinit bashcompinit
  whence compdef >/dev/null || compinit
  bashcompinit
fi
_quorate() {
  local line=quorate next="${program.next}" word
  for word in "\${COMP_WORDS[@]:1:$((COMP_CWORD-1))}"; do
    case "$line $word" in
${cases.join("\n")}
      *" --") line= next= ;;
    esac
  done
  word="\${COMP_WORDS[COMP_CWORD]}"
  [[ "$word" == -* ]] || next="\${next%%--*}"
  COMPREPLY=($(compgen -W "$next" -- "$word"))
}
complete -o default -F _quorate quorate`;
}

function fishScript([program, ...nodes]: readonly [CompletionNode, ...CompletionNode[]]): string {
  const cases = nodes.map(
    ({ lines, next }) =>
      `      case ${lines.map((line) => `"${line}"`).join(" ")}\n        set line "$line $word"; set next ${next}`,
  );
  return `function __quorate
  set -l line quorate
  set -l next ${program.next}
  for word in (commandline -opc)[2..]
    switch "$line $word"
${cases.join("\n")}
      case "* --"
        set line; set next
    end
  end
  string match -q -- "-*" (commandline -ct); or set next (string match -v -- "-*" $next)
  printf "%s\\n" $next
end
complete -c quorate -a "(__quorate)"`;
}
