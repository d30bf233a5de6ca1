// Bundles the console into assets.cc in the current directory, which must contain node_modules.
import { createHash } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { basename, extname, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { gzipSync } from "node:zlib";

const TYPES = { ".html": "text/html", ".js": "text/javascript", ".css": "text/css", ".svg": "image/svg+xml", ".txt": "text/plain" };
const require = createRequire(resolve("package.json"));

const { outputFiles } = require("esbuild").buildSync({
  absWorkingDir: fileURLToPath(new URL("src", import.meta.url)),
  entryPoints: ["main.tsx", "style.css", "index.html", "icon.svg"],
  loader: { ".html": "copy", ".svg": "copy" },
  nodePaths: [resolve("node_modules")],
  outdir: "out",
  bundle: true,
  minify: true,
  target: "es2022",
  write: false,
});
const licenses = Object.keys(require("./package.json").dependencies)
  .filter((name) => name !== "esbuild")
  .map((name) => `${name}\n\n${readFileSync(`node_modules/${name}/LICENSE`)}`);

const rows = [...outputFiles, { path: "licenses.txt", contents: licenses.join("\n") }].map(({ path, contents }) => {
  const gzipped = gzipSync(contents, { level: 9 });
  const hash = createHash("sha256").update(contents).digest("hex").slice(0, 16);
  const literal = gzipped.toString("hex").replace(/../g, "\\x$&");
  return `{"${basename(path)}", "${TYPES[extname(path)]}; charset=utf-8", R"(W/"${hash}")", {"${literal}", ${gzipped.length}}}`;
});
writeFileSync(
  "assets.cc",
  `#include "server/console/assets.h"
std::span<const fairlead::console::Asset> fairlead::console::assets() {
  static constexpr Asset kAll[] = {${rows.join(",\n")}};
  return kAll;
}
`,
);
