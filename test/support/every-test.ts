/** Setup for every test file. Vitest runs it for each file in the same process, so everything here must be repeatable. Anything else is in its own module. */
import * as fc from "fast-check";
import { chai } from "vitest";
import "./environment.ts";
import "./equal-bytes.ts";
import "./patterns.ts";

// Use the full `maxLength`: by default, fast-check draws at most ten items. If long ones take too long, a test can set fewer runs or a `size`.
fc.configureGlobal({ defaultSizeToMaxWhenMaxSpecified: true });

// Chai wraps each assertion in proxies to find misspelled properties. That is slow, and our types find those.
chai.config.useProxy = false;
