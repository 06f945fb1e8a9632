version: v2
plugins:
  - local: protoc-gen-ts_proto
    out: src/gen
    opt:
      - forceLong=bigint
      - useJsTypeOverride=true
      - oneof=unions-value
      - outputServices=generic-definitions
      - outputJsonMethods=false
      - outputExtensions=false
      - importSuffix=.ts
      - useExactTypes=false
      - useOptionals=none
      - esModuleInterop=true
      - unrecognizedEnum=false
      - enumsAsLiterals=true
