"""Records what Confluent's serializers write, and the schemas that they register at a mock of the registry.

pip install 'confluent-kafka[avro,json,protobuf]==2.16.1' grpcio-tools
python compat-tests/clients/record_schemas.py > admin/schemas/schemastest/recorded.json
"""

import base64
import datetime
import decimal
import importlib
import json
import pathlib
import sys
import tempfile
import threading
import uuid
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import unquote, urlparse

import grpc_tools
from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2
from grpc_tools import protoc

responses = {}  # by path
records = {}  # by name
ids = {}  # by the text of the schema


class Registry(BaseHTTPRequestHandler):
    def do_POST(self):
        schema = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        subject = unquote(urlparse(self.path).path.split("/")[2])
        schema = {name: schema[name] for name in ("schema", "schemaType", "references") if schema.get(name) not in (None, "AVRO")}
        number = ids.setdefault(schema["schema"], len(ids) + 1)
        version = {**schema, "id": number, "subject": subject, "version": 1}
        responses[f"/schemas/ids/{number}"] = schema
        responses[f"/subjects/{subject}/versions/1"] = version
        self.send(version)

    def do_GET(self):
        self.send(responses.get(unquote(urlparse(self.path).path)))

    def send(self, response):
        body = json.dumps(response or {"error_code": 40401, "message": "Subject not found"}).encode()
        self.send_response(200 if response else 404)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *args):
        pass


server = ThreadingHTTPServer(("127.0.0.1", 0), Registry)
threading.Thread(target=server.serve_forever, daemon=True).start()
client = SchemaRegistryClient({"url": f"http://127.0.0.1:{server.server_port}"})
CONF = {"subject.name.strategy.type": "TOPIC"}


def record(name, serializer, value):
    records[name] = base64.b64encode(serializer(value, SerializationContext(name, MessageField.VALUE))).decode()


def avro_record(name, /, **fields):
    return {"type": "record", "name": name, "namespace": "shop", "fields": [{"name": n, "type": t} for n, t in fields.items()]}


def avro(name, schema, value, references=()):
    record(name, AvroSerializer(client, Schema(json.dumps(schema), "AVRO", list(references)), conf=CONF), value)


def logical(base, name, **more):
    return {"type": base, "logicalType": name, **more}


NOON = datetime.datetime(2026, 12, 20, 12, 0, 0, 250000, datetime.UTC)

client.register_schema("address", Schema(json.dumps(avro_record("Address", city="string", zip=["null", "int"])), "AVRO"))
order = avro_record(
    "Order",
    id="long",
    customer="string",
    state={"type": "enum", "name": "State", "symbols": ["NEW", "PAID"]},
    total=logical("bytes", "decimal", precision=9, scale=2),
    placed=logical("long", "timestamp-millis"),
    to="shop.Address",
    bill=["null", "Address"],
    items={"type": "array", "items": avro_record("Item", sku="string", weight="float")},
    tags={"type": "map", "values": ["null", "string", "double"]},
)
avro(
    "avro",
    order,
    {
        "id": 9007199254740993,
        "customer": "Tiberius <Gracchus>",
        "state": "PAID",
        "total": decimal.Decimal("-19.90"),
        "placed": NOON,
        "to": {"city": "Köln", "zip": 50667},
        "bill": {"city": "Roma", "zip": None},
        "items": [{"sku": "grain", "weight": 0.1}, {"sku": "oil", "weight": float("inf")}],
        "tags": {"b": 1.5, "a": None},
    },
    [SchemaReference("shop.Address", "address", 1)],
)
avro(
    "avro-types",
    avro_record(
        "Types",
        day=logical("int", "date"),
        time=logical("long", "time-micros"),
        local=logical("long", "local-timestamp-millis"),
        maybe=["null", logical("long", "timestamp-micros")],
        uuid=logical("string", "uuid"),
        small={"type": "fixed", "name": "Small", "size": 4, "logicalType": "decimal", "precision": 8, "scale": 4},
        again="Small",
        raw="bytes",
        yes="boolean",
        none={"type": "array", "items": "int"},
    ),
    {
        "day": NOON.date(),
        "time": NOON.time(),
        "local": 1797768000250,
        "maybe": NOON,
        "uuid": uuid.UUID(int=1),
        "small": decimal.Decimal("0.0042"),
        "again": decimal.Decimal("1"),
        "raw": b"\x00\xff",
        "yes": True,
        "none": [],
    },
)
tree = avro_record("Tree", name="string", children={"type": "array", "items": "Tree"})
avro("avro-tree", tree, {"name": "a", "children": [{"name": "b", "children": [{"name": "c", "children": []}]}]})
avro("avro-key", {"type": "string"}, "order-17")
avro("avro-bytes", {"type": "bytes"}, b"\x01\x02")

PROTOS = {
    "shop/address.proto": """syntax = "proto3";
package shop;
message Address { string city = 1; optional int32 zip = 2; }
""",
    "order.proto": """syntax = "proto3";
package shop;
import "shop/address.proto";
import "google/protobuf/any.proto";
import "google/protobuf/struct.proto";
import "google/protobuf/timestamp.proto";
import "google/protobuf/wrappers.proto";
option java_package = "com.example.shop";
// An order.
message Order {
  enum State { option allow_alias = true; NEW = 0; PAID = 1; SETTLED = 1; }
  int64 id = 1;
  string customer_name = 2;
  State state = 3;
  google.protobuf.Timestamp placed = 4;
  Address to = 5;
  repeated sint32 amounts = 6;
  map<string, double> tags = 7;
  oneof payment { string card = 8; bytes token = 9; }
  google.protobuf.StringValue note = 10;
  google.protobuf.Any extra = 11;
  google.protobuf.Struct free = 12;
  bool gift = 13 [deprecated = true];
}
message Box {
  map<int32, string> labels = 1;
  message Lid {}
  message Tree { string name = 1; repeated Tree children = 2; }
}
""",
    "old.proto": """syntax = "proto2";
message Old { required int32 id = 1; repeated int32 list = 2 [packed = true]; optional group Part = 3 { optional string s = 4; } }
""",
    "new.proto": """edition = "2023";
message New { int32 id = 1; New next = 2 [features.message_encoding = DELIMITED]; }
""",
}
with tempfile.TemporaryDirectory() as folder:
    for name, text in PROTOS.items():
        pathlib.Path(folder, name).parent.mkdir(exist_ok=True)
        pathlib.Path(folder, name).write_text(text)
    include = pathlib.Path(grpc_tools.__file__).parent / "_proto"
    assert protoc.main(["protoc", f"-I{folder}", f"-I{include}", f"--python_out={folder}", *PROTOS]) == 0
    sys.path.append(folder)
    address, shop, old, new = (importlib.import_module(n + "_pb2") for n in ("shop.address", "order", "old", "new"))


def protobuf(name, message):
    record(name, ProtobufSerializer(type(message), client, CONF), message)


message = shop.Order(id=9007199254740993, customer_name="Gaius", state="PAID", amounts=[1, -2], tags={"b": 1.5, "a": 0}, card="x")
message.placed.FromDatetime(NOON)
message.to.city, message.note.value, message.free["k"] = "Köln", "ring twice", [1, None]
message.extra.Pack(address.Address(city="Roma", zip=0))
protobuf("protobuf", message)
protobuf("protobuf-nested", shop.Box.Tree(name="a", children=[shop.Box.Tree(name="b")]))
protobuf("protobuf-2", old.Old(id=0, list=[1, 2], part=old.Old.Part(s="s")))
protobuf("protobuf-edition", new.New(id=1, next=new.New(id=2)))

client.register_schema("city.json", Schema(json.dumps({"type": "string", "minLength": 1}), "JSON"))
customer = {
    "$schema": "http://json-schema.org/draft-07/schema#",
    "title": "Customer",
    "type": "object",
    "properties": {"name": {"type": "string"}, "city": {"$ref": "city.json"}, "friend": {"$ref": "#"}},
    "required": ["name"],
}
customer = Schema(json.dumps(customer), "JSON", [SchemaReference("city.json", "city.json", 1)])
record("json", JSONSerializer(customer, client, conf=CONF), {"name": "Cornelia", "city": "Roma", "friend": {"name": "Livia"}})

# The serializer registers descriptors in base64. A registry returns the text of the .proto file instead.
texts = {}
for response in responses.values():
    if response.get("schemaType") == "PROTOBUF":
        name = descriptor_pb2.FileDescriptorProto.FromString(base64.b64decode(response["schema"])).name
        if name in PROTOS:
            texts[response["schema"]] = PROTOS[name]
referred = {f"/subjects/{r['subject']}/versions/1" for response in responses.values() for r in response.get("references", ())}
responses = {path: response for path, response in responses.items() if path.startswith("/schemas/") or path in referred}
json.dump({"records": records, "responses": responses, "texts": texts}, sys.stdout, indent=1)
print()
