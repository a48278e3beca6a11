/** The tools with which Claude Code and Codex change files, as their hooks name them. */
export const editTools: readonly string[] = ["Edit", "Write", "MultiEdit", "NotebookEdit", "apply_patch"];
export const shellTools: readonly string[] = ["Bash", "PowerShell"];
