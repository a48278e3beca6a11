/** The third section: who leads, how far behind each member is, and what the doctor finds. */
import { html } from "./html.js";
import { text } from "./parts.js";

/** @param {import("./store.js").Overview} overview */
export function theGroup({ health }) {
  return html`<section aria-labelledby="group">
    <h2 id="group">The group</h2>
    ${health === null ? html`<p class="faint">Asking the members …</p>` : report(health)}
  </section>`;
}

/** @param {import("../client/diagnosis/findings.ts").Finding} finding */
export function sentence({ what, toDo = "" }) {
  return html`${text(what)}. ${text(toDo)}`;
}

/** @param {import("../http/group-health.ts").HealthReport} health */
function report({ leader, members, findings }) {
  const rows = members.map(
    ({ id, role, behind, disk }) =>
      html`<tr key=${id}>
        <th scope="row">${text(id)}</th>
        <td class=${behind === undefined ? "bad" : ""}>${role}</td>
        <td>${behind}</td>
        <td>${disk}</td>
      </tr>`,
  );
  const isWell = findings.length === 0 && members.every(({ behind }) => behind !== undefined);
  return html`<div class="card">
    <p>
      ${leader === undefined ? "No member leads." : html`${text(leader)} leads.`}${isWell && " All is well."}
    </p>
    ${findings.map((finding) => html`<p class="warning"><span class="kind">${finding.level}</span> ${sentence(finding)}</p>`)}
    <table>
      <thead>
        <tr>
          ${["Member", "Role", "Behind", "Disk"].map((name) => html`<th scope="col">${name}</th>`)}
        </tr>
      </thead>
      <tbody>
        ${rows}
      </tbody>
    </table>
  </div>`;
}
