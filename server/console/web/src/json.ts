// Changes only the white space of valid JSON. JSON.parse() would round large integers and drop duplicate names.
import type { Text } from "./bytes";

const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|\{\}|\[\]|[{}[\],:]|\s+/g;

/** Returns whether the text is a JSON object or array. */
export function isJson(text: Text): boolean {
  try {
    return /^\s*[[{]/.test(text) && !!JSON.parse(text);
  } catch {
    return false;
  }
}

export const compactJson = (text: Text): Text => text.replace(TOKEN, (token) => token.trim());

export function indentJson(text: Text): Text {
  let depth = 0;
  const newline = (): string => `\n${"  ".repeat(Math.min(depth, 40))}`;
  return compactJson(text).replace(TOKEN, (token) => {
    if (token === "{" || token === "[") depth++;
    if (token === "{" || token === "[" || token === ",") return token + newline();
    if (token !== "}" && token !== "]") return token === ":" ? ": " : token;
    depth--;
    return newline() + token;
  });
}
