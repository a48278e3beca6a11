/** What Claude Code and Codex send to a hook, and what they take as its answer. */
import { isAbsolute, join } from "node:path";
import * as v from "valibot";

import { editTools, shellTools } from "./tool-names.ts";

export interface HookEvent {
  readonly hook_event_name: string;
  readonly session_id: string;
  readonly cwd: string;
  readonly tool_name?: string | undefined;
  readonly tool_use_id?: string | undefined;
  readonly tool_input?: unknown;
  /** Why a session starts. */
  readonly source?: string | undefined;
  /** Why a session ends. */
  readonly reason?: string | undefined;
}

export const hookEvent: v.GenericSchema<HookEvent> = v.looseObject({
  hook_event_name: v.string(),
  session_id: v.string(),
  cwd: v.string(),
  tool_name: v.optional(v.string()),
  tool_use_id: v.optional(v.string()),
  tool_input: v.optional(v.unknown()),
  source: v.optional(v.string()),
  reason: v.optional(v.string()),
});

const editInput = v.object({
  file_path: v.optional(v.string()),
  notebook_path: v.optional(v.string()),
  command: v.fallback(v.string(), ""),
});

/** The files that this call edits: absolute, or relative to `cwd`. Codex may also send a patch as a shell command. */
export function editedFiles({ tool_name: tool = "", tool_input: input }: HookEvent): readonly string[] {
  if (![...editTools, ...shellTools].includes(tool)) return [];
  const { success, output } = v.safeParse(editInput, input);
  if (!success) return [];
  const { file_path, notebook_path, command } = output;
  const [call, , folder = ""] = /^\s*(?:cd (["']?)([^\n&]+?)\1 ?&&\s*)?apply_?patch\b/.exec(command) ?? [];
  const inFolder = (path: string): string => (folder === "" || isAbsolute(path) ? path : join(folder, path));
  const isPatch = tool === "apply_patch" || call !== undefined;
  const patched = isPatch
    ? command.matchAll(/^[ \t]*\*\*\* (?:(?:Add|Update|Delete) File|Move to): (.+)$/gm)
    : [];
  return [file_path, notebook_path, ...Array.from(patched, ([, path]) => inFolder(path!.trim()))].filter(
    (path) => path !== undefined,
  );
}

export function refusal(reason: string): object {
  const decision = { permissionDecision: "deny", permissionDecisionReason: reason };
  return { hookSpecificOutput: { hookEventName: "PreToolUse", ...decision } };
}

/** Never says "allow": that would skip the host's own permission prompt. */
export function notesFor(event: HookEvent, notes: readonly string[]): object {
  if (notes.length === 0) return {};
  return {
    hookSpecificOutput: { hookEventName: event.hook_event_name, additionalContext: notes.join("\n") },
  };
}
