/**
 * Makes the files of a release, from its commit:
 *   node test/released/make.ts COMMIT
 */
import { writeFileSync } from "node:fs";
import { Workplace } from "../cli/harness.ts";
import { writeDocumented } from "./documented.ts";
import { packProgram } from "./pack-program.ts";
import { packStored } from "./pack-stored.ts";
import { packTypes } from "./pack-types.ts";
import { releasedFile, releasedPackage, releasedProgram } from "./released-program.ts";
import { surfaceOf } from "./surface.ts";

const [commit] = process.argv.slice(2);
if (commit === undefined) throw new Error("Which commit? node test/released/make.ts COMMIT");
await packProgram(commit);
packTypes(commit);
writeDocumented(commit);
await packStored(commit);
await using place = new Workplace(releasedProgram(commit));
const surface = await surfaceOf(releasedPackage(commit), place);
writeFileSync(releasedFile(commit, "surface.txt"), `${surface.join("\n")}\n`);
