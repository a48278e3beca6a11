// A client of agents that run already (`quorate up` in this folder or above it).
import { connect, QuorateError } from "quorate";

let host;
try {
  host = await connect();
  const main = host.group();
  await main.state.map.put("greeting", "hello");
  console.log("stored:", await main.state.map.get("greeting"));
  console.log("decided:", await main.propose({ say: "hello" }));
} catch (error) {
  if (!(error instanceof QuorateError)) throw error;
  console.error(`${error.message} ${error.hint}`);
  process.exitCode = 1;
} finally {
  await host?.close();
}
