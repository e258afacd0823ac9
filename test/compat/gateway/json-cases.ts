/** Unusual and invalid JSON, with the responses of etcd 3.7.1. */

/** Bodies for `/v3/kv/range` that find the key `foo`. */
export const VALID_RANGES: readonly string[] = [
  ' \r\n{ "key" : "Zm9v" } trailing text',
  '{"\\u006bey":"Zm\\u0039v"}',
  '{"key":"Zg","rangeEnd":"_w"}',
  '{"key":"Zm9v\\n"}',
  '{"key":"Zm9v","limit":1.0e1,"revision":"-0","max_mod_revision":"9223372036854775807"}',
  '{"key":"Zm9v","limit":"100e-2","sort_order":2,"sortTarget":"VALUE"}',
  '{"key":"Zm9v","sort_order":"constructor","range_end":null}',
  '{"x":{"key":[1,{"":null}]},"x":"é","__proto__":{},"1":0,"key":"Zm9v"}',
]

/** The last part of a path below `/v3/kv/`, a body, and the message of the error. */
export const INVALID_REQUESTS: readonly (readonly [string, string, string])[] = [
  ['put', '', 'etcdserver: key is not provided'],
  ['put', '{', 'unexpected EOF'],
  ['put', 'key=a', "invalid character 'k' looking for beginning of value"],
  ['put', "{'a'}", "invalid character '\\'' looking for beginning of object key string"],
  ['put', '{"key":1,}', "invalid character '}' looking for beginning of object key string"],
  ['put', '{"a" 1}', "invalid character '1' after object key"],
  ['put', '{"a":01}', "invalid character '1' after object key:value pair"],
  ['put', '{"a":[1 2]}', "invalid character '2' after array element"],
  ['put', '{"a":tru}', "invalid character '}' in literal true (expecting 'e')"],
  ['put', '{"a":1.}', "invalid character '}' after decimal point in numeric literal"],
  ['put', '{"a":"\\x"}', "invalid character 'x' in string escape code"],
  ['put', '{"a":"\n"}', "invalid character '\\n' in string literal"],
  ['put', '['.repeat(10_001), "invalid character '[' exceeded max depth"],
  ['put', 'null', 'proto: syntax error (line 1:1): unexpected token null'],
  ['put', '12', 'proto: syntax error (line 1:1): unexpected token 12'],
  ['put', '\n{\n"é":0,"key":1}', 'proto: (line 2:13): invalid value for bytes field key: 1'],
  ['put', '{"key":"hello"}', 'proto: (line 1:8): invalid value for bytes field key: "hello"'],
  ['put', '{"key":"Zg="}', 'proto: (line 1:8): invalid value for bytes field key: "Zg="'],
  ['put', '{"key":"a+_b"}', 'proto: (line 1:8): invalid value for bytes field key: "a+_b"'],
  ['put', '{"key":"Zg==\\n"}', 'proto: (line 1:8): invalid value for bytes field key: "Zg==\\n"'],
  ['put', '{"lease":1.5}', 'proto: (line 1:10): invalid value for int64 field lease: 1.5'],
  ['put', '{"lease":""}', 'proto: (line 1:10): invalid value for int64 field lease: ""'],
  ['put', '{"lease":1e19}', 'proto: (line 1:10): invalid value for int64 field lease: 1e19'],
  ['put', '{"prev_kv":"true"}', 'proto: (line 1:12): invalid value for bool field prevKv: "true"'],
  ['put', '{"prev_kv":null,"prevKv":true}', 'proto: (line 1:17): duplicate field "prevKv"'],
  ['range', '{"sort_order":{}}', 'proto: (line 1:15): invalid value for enum field sortOrder: {'],
  ['txn', '{"compare":{}}', 'proto: syntax error (line 1:12): unexpected token {'],
  ['txn', '{"compare":[null]}', 'proto: syntax error (line 1:13): unexpected token null'],
  [
    'txn',
    '{"compare":[{"version":1,"value":""}]}',
    'proto: (line 1:26): error parsing "value", oneof etcdserverpb.Compare.target_union is already set',
  ],
]
