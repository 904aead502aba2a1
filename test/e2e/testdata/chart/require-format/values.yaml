requireFormat: true
controller: {enabled: true}
