module sbom

go 1.27.0

require github.com/CycloneDX/cyclonedx-go v0.12.0
