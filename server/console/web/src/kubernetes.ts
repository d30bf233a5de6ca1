// Decodes the protobuf objects that kube-apiserver stores. tools/kubernetes_schema.py describes and generates the schema.
import { type Bytes, NO_BYTES, toBase64, toText } from "./bytes";
import generated from "./kubernetes_schema.json";

const schema: Record<string, string> = generated;
const MAGIC = "k8s\0";

type Raw = bigint | Bytes;

/** Returns the values of each field number. Throws if the message is malformed. */
function fieldsOf(message: Raw = NO_BYTES): Map<number, Raw[]> {
  if (typeof message !== "string") throw new Error("expected a message");
  let at = 0;
  const take = (size: number): Bytes => {
    at += size;
    if (at > message.length) throw new Error("truncated message");
    return message.slice(at - size, at);
  };
  const varint = (): bigint => {
    for (let value = 0n, shift = 0n; shift < 70n; shift += 7n) {
      const byte = take(1).charCodeAt(0);
      value |= BigInt(byte & 127) << shift;
      if (byte < 128) return value;
    }
    throw new Error("invalid integer");
  };
  const fields = new Map<number, Raw[]>();
  while (at < message.length) {
    const tag = Number(varint());
    const [number, type] = [tag >>> 3, tag & 7];
    if (![0, 1, 2, 5].includes(type)) throw new Error("invalid wire type");
    if (!fields.has(number)) fields.set(number, []);
    fields.get(number)?.push(type === 0 ? BigInt.asIntN(64, varint()) : take(type === 2 ? Number(varint()) : type === 1 ? 8 : 4));
  }
  return fields;
}

const field = (message: Raw | undefined, number: number): Raw | undefined => fieldsOf(message).get(number)?.at(-1);
const textOf = (raw: Raw = NO_BYTES): string => (typeof raw === "bigint" ? String(raw) : (toText(raw) ?? toBase64(raw)));

function decodeValue(raw: Raw, type: string): unknown {
  if (typeof raw === "bigint") return type === "bool" ? raw !== 0n : raw;
  switch (type) {
    case "":
      return textOf(raw);
    case "bytes":
      return toBase64(raw);
    case "Quantity":
      return field(raw, 1);
    case "IntOrString":
      return field(raw, 1) ? textOf(field(raw, 3)) : field(raw, 2);
    case "Time":
    case "MicroTime": {
      const fraction =
        type === "Time"
          ? ""
          : `.${String(field(raw, 2) ?? 0)
              .padStart(9, "0")
              .slice(0, 6)}`;
      return raw && new Date(Number(field(raw, 1) ?? 0) * 1000).toISOString().replace(".000", fraction);
    }
    case "FieldsV1":
    case "RawExtension": {
      const text = textOf(field(raw, 1));
      return text.startsWith("{") ? JSON.parse(text) : text;
    }
    default:
      return decodeMessage(raw, schema[type] ?? "");
  }
}

function decodeMessage(message: Raw | undefined, definition: string): Record<string, unknown> {
  const out: Record<string, unknown> = {};
  const declared = definition.split(" ");
  for (const [number, values] of fieldsOf(message)) {
    const [, name = "", shape, type = ""] = /^([^:*=?]*)(.)(.*)$/.exec(declared[number - 1] || `field${number}*`) ?? [];
    if (shape === "*") out[name] = values.map((raw) => decodeValue(raw, type));
    else if (shape === "=")
      out[name] = Object.fromEntries(values.map((entry) => [textOf(field(entry, 1)), decodeValue(field(entry, 2) ?? NO_BYTES, type)]));
    else {
      const value = decodeValue(values.at(-1) ?? NO_BYTES, type);
      if (!name) Object.assign(out, value);
      else if (value || shape === ":") out[name] = value;
    }
  }
  return out;
}

export function decodeObject(value: Bytes): object {
  if (!value.startsWith(MAGIC)) throw new Error("not a Kubernetes object");
  const envelope = value.slice(MAGIC.length);
  const [apiVersion, kind] = [textOf(field(field(envelope, 1), 1)), textOf(field(field(envelope, 1), 2))];
  const group = apiVersion.includes("/") ? apiVersion.replace(/(\.[^/]*)?\//, ".") : `core.${apiVersion}`;
  return { apiVersion, kind, ...decodeMessage(field(envelope, 2), schema[`${group}.${kind}`] ?? "metadata:meta.v1.ObjectMeta") };
}

export function isSecret(key: Bytes, value: Bytes): boolean {
  return (
    /^\/(registry|kubernetes\.io)\/secrets\//.test(key) ||
    value.startsWith(`${MAGIC}\n\x0c\n\x02v1\x12\x06Secret`) ||
    /\bkind"?\s*:\s*"?Secret\b/.test(value)
  );
}
