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
  console.log(`${error.message} ${error.hint}`);
} finally {
  await host?.close();
}
