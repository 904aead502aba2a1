version: "2"
linters:
  default: standard
  enable:
    - depguard
    - errorlint
    - exhaustive
    - forbidigo
    - importas
    - misspell
    - modernize
    - nilerr
    - nolintlint
    - predeclared
    - revive
    - unconvert
    - unparam
    - usetesting
  settings:
    depguard:
      rules:
        # Imports point one way: cmd -> app -> controllers -> replace, rollout, configuration -> resolve
        # -> api, and app -> admission -> resolve.
        api:
          files: ["**/api/**/*.go"]
          list-mode: strict
          allow: [$gostd, k8s.io/apimachinery]
        resolve:
          files: ["**/internal/resolve/*.go", "**/internal/nodes/*.go", "**/internal/legacy/*.go", "!$test"]
          list-mode: strict
          allow: [cmp, crypto/sha256, encoding, errors, fmt, maps, slices, strconv, strings, time, unicode, k8s.io/api/coordination/v1, k8s.io/api/core/v1, k8s.io/apimachinery, unbounded-cloud.io/hostformat/api, unbounded-cloud.io/hostformat/internal/legacy]
        # Providers of others depend on the contract, which has no dependencies.
        provider:
          files: ["**/provider/**/*.go", "!$test"]
          list-mode: strict
          allow: [$gostd, unbounded-cloud.io/hostformat/provider]
        # Rules are functions of two objects.
        rules:
          files: ["**/internal/admission/host.go", "**/internal/admission/machine*.go", "!$test"]
          list-mode: strict
          allow: [fmt, reflect, slices, gomodules.xyz/jsonpatch/v2, k8s.io/apimachinery, unbounded-cloud.io/hostformat/api, unbounded-cloud.io/hostformat/internal/resolve]
        admission:
          files: ["**/internal/admission/*.go", "!$test"]
          deny:
            - {pkg: sigs.k8s.io/controller-runtime/pkg/client, desc: a verdict depends on the review alone}
            - {pkg: k8s.io/client-go, desc: a verdict depends on the review alone}
            - {pkg: unbounded-cloud.io/hostformat/internal/controllers, desc: webhook and controllers do not depend on each other}
            - {pkg: unbounded-cloud.io/hostformat/internal/operation, desc: webhook and controllers do not depend on each other}
            - {pkg: unbounded-cloud.io/hostformat/internal/replace, desc: webhook and controllers do not depend on each other}
            - {pkg: unbounded-cloud.io/hostformat/internal/rollout, desc: webhook and controllers do not depend on each other}
        controllers: # The plugin asks both.
          files: ["**/internal/**/*.go", "!**/internal/admission/*.go", "!**/internal/plugin/*.go", "!$test"]
          deny:
            - {pkg: unbounded-cloud.io/hostformat/internal/admission, desc: webhook and controllers do not depend on each other}
            - {pkg: unbounded-cloud.io/hostformat/app, desc: imports point the other way}
    errcheck:
      exclude-functions: ["fmt.Fprint", "fmt.Fprintf", "fmt.Fprintln"]
    exhaustive:
      default-signifies-exhaustive: true
    forbidigo:
      analyze-types: true
      forbid:
        - {pattern: '^time\.Sleep$', msg: poll for a condition instead}
        - {pattern: '^client\.(Client|SubResourceWriter|StatusWriter|Writer)\.Update$', msg: "patch your own fields instead: an update erases what our types do not know"}
        - {pattern: '\.ToAggregate$', msg: "answer with apierrors.NewInvalid, which keeps the causes"}
    importas:
      alias:
        - {pkg: k8s.io/api/admission/v1, alias: admissionv1}
        - {pkg: k8s.io/api/admissionregistration/v1, alias: admissionregistrationv1}
        - {pkg: k8s.io/apimachinery/pkg/api/errors, alias: apierrors}
        - {pkg: k8s.io/apimachinery/pkg/apis/meta/v1, alias: metav1}
    nolintlint:
      require-explanation: true
      require-specific: true
  exclusions:
    rules:
      # Closing what was only read cannot lose anything, nor can removing what
      # is temporary.
      - linters: [errcheck]
        text: 'Error return value of `(.*\.Close|os\.Remove(All)?)` is not checked'
formatters:
  enable: [gofmt, goimports]
  settings:
    goimports:
      local-prefixes: [unbounded-cloud.io/hostformat]
