// Tests the code that converts values. `npm test` bundles this file and runs it.
import assert from "node:assert/strict";
import { test } from "node:test";
import { parse } from "yaml";
import { addedEscapes, escapeBytes, percentDecode, toBytes, toText, unescapeBytes } from "../src/bytes";
import { bytesOf, draftOf, formattedDraftOf, undoChange } from "../src/draft";
import { compactJson, indentJson } from "../src/json";
import { decodeObject, isSecret } from "../src/kubernetes";
import { diffLines, formatsOf, renderValue } from "../src/render";

/** Yields every sequence of up to four parts that are easy to confuse. */
function* awkwardValues(prefix = "", depth = 4) {
  yield prefix;
  if (depth > 0)
    for (const part of ["\\", "x86", "X5c", "\x86", "\r", "\n", "\0", "\xc3\xa4", "\xc3", "\xef\xbb\xbf", "\xe2\x80\xae"])
      yield* awkwardValues(prefix + part, depth - 1);
}
const field = (number, content) => String.fromCharCode((number << 3) | 2, content.length) + content;
const object = (kind, body) => `k8s\0${field(1, field(1, "v1") + field(2, kind))}${field(2, body)}`;

test("escaping and editing keep every byte", () => {
  for (const value of awkwardValues()) {
    assert.equal(unescapeBytes(escapeBytes(value)), value);
    const draft = draftOf(value);
    assert.ok(!draft.text.includes("\r"), "a text area would drop it");
    assert.equal(bytesOf(draft), value);
  }
});

test("text is encoded as UTF-8", () => {
  assert.equal(toBytes("ä"), "\xc3\xa4");
  assert.equal(toText("\xc3"), undefined);
  assert.equal(percentDecode("%ffä%"), "\xff\xc3\xa4%");
  assert.equal(escapeBytes(toBytes("ä\u202e")), "ä\\xe2\\x80\\xae");
});

test("a value with CRLF is edited as text", () => {
  const draft = draftOf("a=1\r\n");
  assert.equal(bytesOf({ ...draft, text: `${draft.text}path=D:\\x86\\bin\n` }), "a=1\r\npath=D:\\x86\\bin\r\n");
});

test("an escape that may have been meant as text is noticed", () => {
  assert.deepEqual(addedEscapes("a\\x0d", "a\\x0d D:\\x86 \\x5c"), ["\\x86"]);
  assert.notEqual(renderValue("\0\\x86", "Text"), renderValue("\0\x86", "Text"));
  assert.notDeepEqual(diffLines("D:\\x86", "D:\x86", "Text"), []);
});

test("formatting JSON changes only white space", () => {
  const compact = '{"n":12345678901234567890,"n":1.0,"s":"a, \\"b\\": {c}\\\\","e":[{},[]]}';
  assert.match(indentJson(compact), /^\{\n {2}"n": 12345678901234567890,\n {2}"n": 1\.0,\n/);
  assert.equal(compactJson(indentJson(compact)), compact);
  assert.equal(bytesOf(formattedDraftOf(compact)), compact);
  assert.equal(bytesOf({ encoding: "json", text: '{\n "a b' }), '{\n "a b');
  assert.deepEqual(formatsOf("{broken"), ["Text", "Hex"]);
});

test("YAML keeps strings that look like other types", () => {
  const strings = ["NO", "off", "y", "null", "1_000", "0o14", "012", "1e3", "22:22", "2001-01-01", "~", ""];
  for (const version of ["1.1", "1.2"]) assert.deepEqual(parse(renderValue(JSON.stringify(strings), "YAML"), { version }), strings);
});

test("undoing a change keeps later ones", () => {
  assert.equal(undoChange("\0", "\x01", "\x01"), "\0");
  assert.equal(undoChange('{"a":1,"b":1}', '{"a":2,"b":1}', '{"a":2,"b":2}'), '{"a":1,"b":2}');
  assert.equal(undoChange("a\r\nb", "a\r\nB", "z\r\na\r\nB"), "z\r\na\r\nb");
  assert.equal(undoChange("a", "b", "c"), undefined);
  assert.equal(undoChange("1\nold", "1\nnew", "2\nnew\n3\nnew"), undefined);
});

test("undoing a change does not touch a similar line elsewhere", () => {
  const [changed, other] = ["staging:\n  replicas: 3\n", "prod:\n  replicas: 3\n"];
  assert.equal(undoChange(`staging:\n  replicas: 0\n${other}`, changed + other, other), undefined);
  assert.equal(undoChange(`${other}staging:\n  replicas: 0\n`, other + changed, other), undefined);
  assert.equal(undoChange('{"a":{"on":false}}', '{"a":{"on":true}}', '{"b":{"on":true}}'), undefined);
  assert.equal(undoChange('{"a":{"on":false},"b":{"on":true}}', '{"a":{"on":true},"b":{"on":true}}', '{"b":{"on":true}}'), undefined);
});

test("Kubernetes objects are decoded", () => {
  const map = object("ConfigMap", field(1, field(1, "name")) + field(2, field(1, "country") + field(2, "NO")));
  assert.deepEqual(decodeObject(map), { apiVersion: "v1", kind: "ConfigMap", metadata: { name: "name" }, data: { country: "NO" } });
  assert.match(renderValue(map, "Kubernetes"), /country: "NO"/);
  assert.deepEqual(decodeObject(object("Secret", field(2, field(1, "k") + field(2, "\xff")))).data, { k: "/w==" });
  assert.ok(isSecret("/other", object("Secret", "")));
});

test("malformed protobuf is shown as bytes", () => {
  for (const body of ["\x0a\x05a", "\x0b", `\x08${"\xff".repeat(11)}`]) assert.equal(formatsOf(object("Pod", body))[0], "Hex");
});
