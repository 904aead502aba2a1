webhook: {enforcement: warn-except-frozen}
controller: {enabled: true, versions: false}
